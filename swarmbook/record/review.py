"""Show an approver the parameters and the code that a plan will run."""

import contextlib
import difflib
from collections.abc import Iterator
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import first_lines, format_count
from swarmbook.model.file_digests import is_size_digest, matches
from swarmbook.model.plan import FILE, LOCAL_FILE, NOT_HASHABLE, PinnedFiles, Plan, read_plan
from swarmbook.model.registry import PHASES
from swarmbook.params.user_notebooks import NOTEBOOK_KEY_PREFIX, derived_defaults, is_default
from swarmbook.record.approvals import signatures_of
from swarmbook.record.audit import audit
from swarmbook.record.runs import list_run_folders

_NEVER_COVERED = (
    "installed packages, environment variables, secrets, and files outside the project or in runs/ and clusters/",
    "logs, and data files that are new, empty, ignored by git, or in a folder named out, output(s) or log(s)",
)


def describe_inputs(plan: Plan) -> str:
    """List the plan's notebooks, their parameters, and their cells with unknown effects."""
    lines = [f"Notebooks: {', '.join(plan.order)}"]
    omitted = derived_defaults(plan.parameters)
    for review in plan.reviews.values():
        omitted.update(name for name in review.values if NOTEBOOK_KEY_PREFIX + name not in plan.parameters)
    given = {
        key: value
        for key, value in plan.parameters.items()
        if not (is_default(key, value) or key in omitted or key.startswith(NOTEBOOK_KEY_PREFIX))
    }
    if given:
        lines += [
            "Parameters that differ from the defaults:",
            *(f"    {key} = {value!r}" for key, value in sorted(given.items())),
        ]
    for name, review in plan.reviews.items():
        if review.values:
            lines += [
                f"Parameters of {name}:",
                *(f"    {key} = {value}" for key, value in sorted(review.values.items())),
            ]
        if review.unknown_cells:
            lines.append(
                f"Cells of {name} that will run with unknown effects: {', '.join(map(str, review.unknown_cells))}"
            )
    if plan.files is not None:
        lines += _describe_coverage(plan, plan.files)
    if plan.partial:
        lines.append("This plan is partial: the steps that it does not list may make any change.")
    return "\n".join(lines)


def _describe_coverage(plan: Plan, files: PinnedFiles) -> list[str]:
    gaps = [f"the desired state of the step {step.step}" for step in plan.steps if step.wanted == NOT_HASHABLE]
    gaps += [f"{name} ({reason})" for name, reason in sorted(files.gaps.items()) if reason != LOCAL_FILE]
    gaps += [f"{name} (only its size is pinned)" for name, digest in files.digests.items() if is_size_digest(digest)]
    local = [f"{name} ({reason})" for name, reason in sorted(files.gaps.items()) if reason == LOCAL_FILE]
    return [
        f"The plan pins {format_count(len(files.digests), 'file')} of the project. Not covered:",
        *(f"    {gap}" for gap in (*_NEVER_COVERED, *first_lines(gaps), *first_lines(local))),
    ]


def sources_to_review(plan: Plan, root: Path, approver: str, *, whole: bool = False) -> Iterator[str]:
    """Yield the code of each of the user's notebooks, and the project's files.

    If a notebook has an approved earlier run in this project, yield only the changes since that run.

    ``approver`` is the fingerprint of the key of the person who reviews the plan. With ``whole``, the complete code is
    always yielded.
    """
    baseline = None
    for name in (name for name in plan.order if name not in PHASES):
        if name not in plan.reviews:
            yield f"The plan does not contain the code of {name}, so its effects are unknown. Ask for a new plan."
            continue
        earlier = None if whole else _last_approved(root, plan.cluster, name, approver)
        source = plan.reviews[name].source
        if earlier is None:
            yield "\n".join([f"Code of {name}:", *source])
            continue
        baseline = baseline or earlier
        run, approved = earlier
        if diff := _diff(approved.reviews[name].source, source):
            yield "\n".join([f"Changes to {name} since the approved run {run} (--source shows all code):", *diff])
        else:
            yield f"The code of {name} is unchanged since the approved run {run} (--source shows it)."
        for step in plan.steps:
            before = approved.step(step.phase, step.step)
            if step.phase == name and step.wanted and before and before.wanted not in ("", step.wanted):
                yield f"The desired state of the step {step.step} has changed since that run."
    if plan.files is not None:
        yield from _files_to_review(plan.files, baseline, root, whole=whole)


def _files_to_review(
    files: PinnedFiles, baseline: tuple[str, Plan] | None, root: Path, *, whole: bool
) -> Iterator[str]:
    approved = baseline[1].files if baseline else None
    for name, source in sorted(files.sources.items()):
        if approved is None or name not in approved.sources:
            yield _listing(f"Code of {name}:", source)
        elif diff := _diff(approved.sources[name], source):
            yield "\n".join([f"Changes to {name}:", *diff])
    if baseline is None or approved is None:
        names = sorted(files.digests)
        yield _listing("Pinned files (--source lists all):", names if whole else first_lines(names))
    else:
        changes = _file_changes(approved.digests, files.digests)
        yield _listing(f"Files changed since the approved run {baseline[0]}:", changes or ["none"])
    # The plan has no data or settings, so the approver reads those in a checkout.
    different = [name for name, digest in files.digests.items() if not matches(root / name, digest)]
    if len(different) == len(files.digests):
        yield "This folder has none of the pinned files. To read the files that are not shown, approve in a checkout."
    elif different:
        yield _listing("Your copy of these files is missing, or differs from the plan:", first_lines(different))
    else:
        yield "Your copies of all pinned files match the plan."


def _file_changes(before: dict[str, str], after: dict[str, str]) -> list[str]:
    changes = []
    for name in sorted({*before, *after}):
        if name not in before:
            changes.append(f"{name}: new")
        elif name not in after:
            changes.append(f"{name}: no longer pinned")
        elif before[name] != after[name]:
            changes.append(f"{name}: changed")
    return changes


def _listing(title: str, lines: list[str]) -> str:
    return "\n    ".join([title, *lines])


def _diff(before: list[str], after: list[str]) -> list[str]:
    return list(difflib.unified_diff(before, after, lineterm=""))[2:]


def _last_approved(root: Path, cluster: str, name: str, approver: str) -> tuple[str, Plan] | None:
    """Find the notebook's last run that a trusted second person approved. Return its ID and its plan.

    The current approver counts as trusted.

    The earlier code is never taken from the plan under review, because the plan's author could then hide a change.
    """
    for folder in reversed(list_run_folders(root / "runs" / cluster)):
        with contextlib.suppress(SwarmbookError):  # the run has no plan, or is damaged
            plan = read_plan(folder / FILE)
            if name not in plan.reviews:
                continue
            keys = [approval.signer.key for approval in signatures_of(folder / FILE, plan, ())]
            if approver in keys or (keys and audit(folder, root, second_approver=True).exit_code == 0):
                return folder.name, plan
    return None
