"""The sections of a report."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

from swarmbook.base.hints import insert_params_file
from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count, format_hosts
from swarmbook.model import states
from swarmbook.model.checks import Check, alike
from swarmbook.model.corrections import describe_modes, recorded_modes
from swarmbook.model.record import Approved, Record
from swarmbook.model.results import StepRecord, count_changes, unknown_effects_flag
from swarmbook.model.transcript import Command
from swarmbook.model.writers import SEVERAL_WRITERS, found_several_writers
from swarmbook.record.changes_section import step_changes
from swarmbook.record.diff import ChangeKind, Difference, compare
from swarmbook.record.manifest import without_viewer_files
from swarmbook.record.outputs import output_files
from swarmbook.record.page import (
    code,
    collapsible,
    format_duration,
    format_utc,
    muted,
    result_badge,
    status_badge,
    status_style,
    step_badge,
    table,
    value_table,
)
from swarmbook.render.commands import command_blocks, describe_commands
from swarmbook.render.transcript import EQUIVALENT_MEANING, EQUIVALENT_SIGN, transcript_html

#: The signature status to show in a report that is written before the run is signed.
SIGNATURE_PENDING = "added after this report was written; to verify it, run: swarmbook audit FOLDER"
# The maximum total length of the commands in a report. For further commands, the report refers to the ledger.
_MAX_COMMAND_CHARACTERS = 800_000
_MAX_CHECK_CHARACTERS = 700_000
_MAX_COMPARISON_ROWS = 60
_MAX_TEXT_LENGTH = 4_000
_RESUME_LABELS = {"verified": "unchanged since the earlier run", "drifted": "had drifted, and was fixed"}
_CHANGE_SYMBOLS = {ChangeKind.FIXED: "✔ ", ChangeKind.BROKE: "✘ "}


# -- the verdict -------------------------------------------------------------------------------------------------------


def summary_section(record: Record, signature: str) -> Markup:
    """Render the verdict, the failures and the key figures. ``signature`` describes the signature's status."""
    kind, sign, words = status_style(record.status, record.steps)
    ended = next((chapter for chapter in record.reached if chapter.status != states.COMPLETED), None)
    where = f" in {ended.number} {ended.name}" if ended and record.status != states.COMPLETED else ""
    parts: list[object] = [tag("b", f"{sign} {words}{where}")]
    if record.note:
        parts.append(tag("p", tag("b", record.note)))
    parts += [tag("p", _authorization(record)), tag("p", _describe_counts(record))]
    if mode := describe_modes(recorded_modes(check for _, check in record.checks)):
        parts.append(tag("p", f"{mode}."))
    if found_several_writers(check for _, check in record.checks):
        parts.append(tag("p", f"{SEVERAL_WRITERS}."))
    if skipped := [
        step.heading for step in record.steps if step.status == states.NOT_RUN and record.status == states.PARTIAL
    ]:
        parts.append(tag("p", f"Skipped: {'; '.join(skipped)}."))
    parts += [tag("p", f"{step.heading}: {step.warning}.") for step in record.steps if step.warning]
    parts += [tag("pre", insert_params_file(failure.text())) for failure in record.failures]
    if record.broken:
        broken = tag("b", f"■ The ledger failed verification: {record.broken}.")
        parts.append(tag("p", broken, " The information below may have been modified."))
    return join_markup((tag("div", *parts, class_=f"verdict {kind}"), _key_figures(record, signature)))


def _authorization(record: Record) -> str:
    """Describe who started the run and why, whether it had a plan, and who approved it."""
    signers = ", ".join(approval.by for approval in record.approvals if approval.how == "signature")
    confirmers = ", ".join(dict.fromkeys(approval.by for approval in record.approvals if approval.how != "signature"))
    plan = record.plan
    login = record.operator or "an unrecorded user"
    name = record.facts.get("signer", login)
    sentences = [f"Run by {login}." if name == login else f"Run by {name} ({login})."]
    if record.reason:
        sentences.append(f"Reason: {record.reason.rstrip('.')}.")
    if plan is None:
        sentences.append("No plan.")
    elif plan.partial:
        sentences.append(f"Plan {plan.digest[:23]}, for the steps that need confirmation.")
    else:
        sentences.append(f"Plan {plan.digest[:23]}.")
    if signers:
        sentences.append(f"Approved with a signature by {signers}.")
    if confirmers:
        sentences.append(f"Confirmed by {confirmers}.")
    if not record.approvals:
        sentences.append("No approval is recorded.")
    return " ".join(sentences)


def _describe_counts(record: Record) -> str:
    total = max(sum(step.checks for step in record.steps), len(record.checks))
    missed = len(record.chapters) - len(record.reached)
    words = f"{format_count(total, 'check')}, {record.failed} failed"
    if record.status == states.COMPLETED and not record.failed:
        words = f"All {format_count(total, 'check')} passed" if total else "No checks"
        if untested := sum(check.result == "not tested" for _, check in record.checks):
            words = f"{format_count(total - untested, 'check')} passed, {untested} not tested"
    return (
        f"{words}; {count_changes(record.steps)}"
        + (f"; {format_count(missed, 'notebook')} not run" if missed else "")
        + "."
    )


def _key_figures(record: Record, signature: str) -> Markup:
    tiles = {
        "started": format_utc(record.began),
        "duration": format_duration(record.seconds),
        "exit code": "none" if record.exit_code is None else record.exit_code,
        "notebooks run": ", ".join(chapter.number for chapter in record.reached) or "none",
        "commands on hosts": f"{len(record.commands):,}",
        **({} if signature == SIGNATURE_PENDING else {"signature": _short_signature(signature)}),
    }
    return tag("dl", *(tag("div", tag("dt", name), tag("dd", value)) for name, value in tiles.items()), class_="tiles")


def _short_signature(signature: str) -> str:
    """Shorten the signature's status. The Record section shows it in full."""
    if signature.startswith("signed by "):
        return "signed; signer not checked"
    return signature.partition(":" if signature.startswith("failed verification") else ",")[0]


def results_section(record: Record) -> Markup:
    """Link to the pages of the user's notebooks and to their output files. The section is empty if there are none."""
    parts = []
    for chapter in record.reached:
        page = chapter.notebook.removesuffix(".ipynb") + ".html"
        if chapter.number in record.paths and (record.folder / page).exists():
            parts.append(tag("p", _file_link(page), " shows the notebook with its output."))
    outputs = without_viewer_files(record.folder, output_files(record.folder))
    if files := [path for path in outputs if path.is_file()]:
        parts.append(_file_table(record.folder, files))
    return join_markup(parts)


def _file_link(name: str) -> Markup:
    return tag("a", name, href=quote(name))


def _file_table(folder: Path, files: Iterable[Path]) -> Markup:
    rows = [("", (_file_link(path.relative_to(folder).as_posix()), f"{path.stat().st_size:,}")) for path in files]
    return table(("file", "bytes"), rows, (1,))


# -- the difference to an earlier run ----------------------------------------------------------------------------------


def comparison_section(record: Record, before: Record | None) -> Markup:
    """Render the differences from an earlier run, in the notebooks that both ran."""
    if before is None:
        return muted("There is no earlier run of these notebooks to compare with.")
    both = {chapter.number for chapter in record.reached} & {chapter.number for chapter in before.reached}
    comparison = compare(before, record, both)
    changed = [
        difference
        for difference in comparison.differences
        if difference.kind == "check" and difference.state not in (ChangeKind.NEW, ChangeKind.GONE)
    ]
    flipped = [difference for difference in changed if difference.state is not ChangeKind.CHANGED]
    # Treat a check as a measurement, such as free space, if its value changed but it still passes or still fails.
    measured = [difference for difference in changed if difference.state is ChangeKind.CHANGED]
    # Different notebooks declare different parameters, so compare only those that both runs have.
    changed_parameters = [
        difference
        for difference in comparison.differences
        if difference.kind == "parameter" and difference.state is ChangeKind.CHANGED
    ]
    name = before.folder.name
    link = tag("a", name, href=f"../{name}/report.html") if (before.folder / "report.html").exists() else name
    earlier = f" ({before.status}, {format_duration(before.seconds)}, {count_changes(before.steps)}): "
    verb = "had" if unknown_effects_flag(record.steps) else "made"
    now = f"this run took {format_duration(record.seconds)} and {verb} {count_changes(record.steps)}."
    ran = ", ".join(sorted(both)) or "none"
    parts = [
        tag("p", "Compared with ", link, earlier, now),
        tag("p", f"Checks in the notebooks common to both runs ({ran}): {comparison.describe_counts('check')}."),
    ]
    if changed_parameters:
        rows = [("", (change.name, code(change.before), code(change.after))) for change in changed_parameters]
        parts.append(table(("parameter", "before", "after"), rows))
    else:
        parts.append(tag("p", "Parameters: no difference."))
    parts.append(_changed_checks(flipped))
    if measured:
        count = format_count(len(measured), "check")
        parts.append(collapsible("Different value, same result", count, _changed_checks(measured)))
    return join_markup(parts)


def _changed_checks(differences: Sequence[Difference]) -> Markup:
    """Render the changed checks, up to a limit. The same change on several hosts is one row."""
    groups: dict[Difference, list[str]] = {}
    for difference in differences:
        groups.setdefault(replace(difference, host=""), []).append(difference.host)
    rows = [
        (
            "bad" if difference.state is ChangeKind.BROKE else "",
            (
                f"{difference.chapter} {difference.step}",
                format_hosts(hosts),
                difference.name,
                code(difference.before),
                code(difference.after),
                f"{_CHANGE_SYMBOLS.get(difference.state, '')}{difference.state}",
            ),
        )
        for difference, hosts in list(groups.items())[:_MAX_COMPARISON_ROWS]
    ]
    left = muted(f"{len(groups) - len(rows)} more rows are not shown.") if len(groups) > len(rows) else ""
    return join_markup((table(("step", "hosts", "check", "before", "after", "state"), rows) if rows else "", left))


# -- plan and approval -------------------------------------------------------------------------------------------------


def approval_section(record: Record) -> Markup:
    """Return the section on the run's approved plan and its approvers.

    The section is empty if none of this is known.
    """
    parts: list[object] = []
    if (parent := record.parent) is not None:
        link = tag("a", parent.run, href=f"../{parent.run}/report.html")
        parts.append(tag("p", "Resumes ", link, f" ({parent.status})."))
    if (plan := record.plan) is not None:
        held = "The approved steps were restricted to" if plan.partial else "Restricted to"
        effects = format_count(plan.changes, "change")
        if record.unknown_effects:
            effects = f"{effects} + unknown effects" if plan.changes else "unknown effects"
        parts.append(tag("p", f"{held} the plan ", code(plan.digest), f" ({effects})."))
    if record.approvals:
        rows = [
            (
                "",
                (
                    _approval_time(approval),
                    approval.by,
                    tag("span", approval.word, class_="mark"),
                    code(_shorten_method(approval.how)),
                    join_markup(approval.what, tag("br")),
                ),
            )
            for approval in record.approvals
        ]
        parts += [tag("h3", "Approved"), table(("time", "user", "confirmation", "method", "changes"), rows)]
    if record.plan is None and any(step.planned for step in record.steps):
        parts.append(tag("p", "There was no plan. The steps decided on their changes as they ran."))
    return join_markup(parts)


def _approval_time(approval: Approved) -> str:
    """Return when the approver acted. A signature precedes the run, so its ledger event has a later time."""
    time = approval.signed if approval.how == "signature" else approval.time
    return f"{time[:19].replace('T', ' ')} UTC" if time else "not recorded"


def _shorten_method(how: str) -> str:
    return f"{how[:30]}…" if how.startswith("--approve") else how  # the full digest is shown above


# -- checks ------------------------------------------------------------------------------------------------------------

_CHECK_COLUMNS = ("hosts", "check", "expected", "actual", "result")


def checks_section(record: Record) -> Markup:
    """Return the checks, with failed checks first and the rest ordered by notebook and step.

    The same check on several hosts is shown as one row.
    """
    failed = [(step, check) for step, check in record.checks if not check.ok]
    parts: list[object] = []
    if failed:
        rows = []
        for step, step_checks in _by_step(failed):
            for kind, cells in _check_rows(step_checks):
                rows.append((kind, (f"{step.number} {step.heading}", *cells)))
        parts += [tag("h3", f"{format_count(len(failed), 'check')} failed"), table(("step", *_CHECK_COLUMNS), rows)]
    size = left = 0
    for step, step_checks in _by_step(record.checks):
        bad = sum(not check.ok for check in step_checks)
        body = table(_CHECK_COLUMNS, _check_rows(step_checks))
        if size + len(body) > _MAX_CHECK_CHARACTERS:
            left += len(step_checks)
            continue
        size += len(body)
        count = result_badge(False, f"{bad} of {len(step_checks)} failed") if bad else _passed_badge(step_checks)
        parts.append(collapsible(f"{step.number} {step.heading}", count, body, opened=bool(bad), printed=True))
    if left:
        parts.append(
            muted(
                f"{format_count(left, 'check')} not shown here. See the notebooks; the totals above include all checks."
            )
        )
    return join_markup(parts) or muted("No checks were run.")


def _by_step(pairs: Iterable[tuple[StepRecord, Check]]) -> list[tuple[StepRecord, list[Check]]]:
    groups: dict[int, tuple[StepRecord, list[Check]]] = {}
    for step, check in pairs:
        groups.setdefault(id(step), (step, []))[1].append(check)
    return list(groups.values())


def _passed_badge(checks: Sequence[Check]) -> Markup:
    untested = sum(check.result == "not tested" for check in checks)
    if untested == len(checks):
        return tag("span", "not tested", class_="muted")
    if not any(check.result == "ok" for check in checks):
        return tag("span", format_count(len(checks) - untested, "note"), class_="muted")
    return result_badge(True, f"{len(checks) - untested} ok" + (f", {untested} not tested" if untested else ""))


def _check_rows(step_checks: Iterable[Check]) -> list[tuple[str, tuple[object, ...]]]:
    rows: list[tuple[str, tuple[object, ...]]] = []
    for hosts, check in alike(step_checks):
        result = result_badge(check.ok, check.result) if check.result in ("ok", "FAILED") else check.result
        rows.append(("" if check.ok else "bad", (hosts, check.name, code(check.wanted), code(check.seen), result)))
    return rows


# -- steps and commands ------------------------------------------------------------------------------------------------


def steps_section(record: Record) -> Markup:
    """Return the steps of each notebook with their commands."""
    parts: list[object] = [muted(f"In a transcript, {EQUIVALENT_SIGN} marks {EQUIVALENT_MEANING}.")]
    budget = _CharacterBudget(_MAX_COMMAND_CHARACTERS)
    for chapter in record.chapters:
        proof = _RESUME_LABELS.get(chapter.proof, "")
        name = f"{chapter.number} {chapter.name}"
        took = tag("small", format_duration(chapter.seconds), class_="num")
        badge = status_badge(chapter.status, chapter.steps)
        label = tag("small", proof) if proof else ""
        parts.append(tag("h3", join_markup((name, badge, label, took), " ")))
        file = chapter.notebook or f"{chapter.number}_{chapter.name}.ipynb"
        pages = [name for name in (file.replace(".ipynb", ".html"), file) if (record.folder / name).exists()]
        if pages:
            parts.append(tag("p", join_markup(map(_file_link, pages), " · ")))
        parts += [_step_html(step, budget) for step in chapter.steps] or [muted("No steps were recorded.")]
    return join_markup(parts)


class _CharacterBudget:
    def __init__(self, left: int) -> None:
        self.left = left


def _step_html(step: StepRecord, budget: _CharacterBudget) -> Markup:
    counts = [
        format_count(step.hosts, "host") if step.hosts else "",
        count_changes([step]),
        format_count(step.checks, "check") if step.checks else "",
        format_duration(step.seconds),
    ]
    tail = join_markup(tag("span", text) for text in counts if text)
    summary = tag("p", step.summary[:_MAX_TEXT_LENGTH]) if step.summary and not step.planned else ""
    heading = join_markup((step.heading, step_badge(step)), " ")
    body = join_markup(
        (summary, step_changes(step), transcript_html(step.commands), _commands_html(step.commands, budget))
    )
    return collapsible(heading, tail, body, printed=True)


def _commands_html(commands: Sequence[Command], budget: _CharacterBudget) -> Markup:
    """Render all of a step's commands, collapsed."""
    if not commands:
        return muted("No request was sent.")
    listing = "\n\n".join(command_blocks(commands, budget.left))
    budget.left -= len(listing)
    return collapsible("All commands", describe_commands(commands), tag("pre", listing), printed=True)


# -- parameters --------------------------------------------------------------------------------------------------------


def parameters_section(record: Record) -> Markup:
    """Render the parameters, collapsed because there are many and few readers need them."""
    values = dict(sorted(record.parameters.items()))
    count = format_count(len(values), "parameter")
    parts = [collapsible("Values passed to the notebooks", count, value_table(values), printed=True)]
    if record.unused_parameters:
        parts += [tag("h3", "Given, but not used by the notebook"), value_table(record.unused_parameters)]
    return join_markup(parts)


# -- the record itself -------------------------------------------------------------------------------------------------


def record_section(record: Record, signature: str) -> Markup:
    """Render the details for auditors: the operator, software versions, files and signature status."""
    parts: list[object] = [value_table({**record.facts, "signature": signature, "folder": record.folder.name})]
    if record.materials:
        hosts: dict[tuple[str, str], list[str]] = {}
        for material in record.materials:
            hosts.setdefault((material.name, material.version), []).append(material.host)
        deployed = [("", (format_hosts(where), name, code(version))) for (name, version), where in hosts.items()]
        parts += [tag("h3", "Deployed software"), table(("hosts", "component", "version"), deployed)]
    for title, noun, values in (
        ("Python and package versions", "version", record.versions),
        ("Notebook source hashes", "file", record.notebooks),
        ("Host keys", "host", record.host_keys),
    ):
        if values:
            parts.append(collapsible(title, format_count(len(values), noun), value_table(values), printed=True))
    files = sorted(path for path in record.folder.rglob("*") if path.is_file() and not path.name.startswith("."))
    files = [path for path in files if path != record.folder / "report.html"]
    files = without_viewer_files(record.folder, files)
    parts.append(
        collapsible("Files", format_count(len(files), "file"), _file_table(record.folder, files), printed=True)
    )
    return join_markup(parts)
