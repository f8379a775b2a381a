"""The commands `audit`, `diff`, `history` and `report`."""

import json
import os
import sys
from pathlib import Path
from typing import Any

import click

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import example, json_option, say, terminal_width
from swarmbook.model.rundir import home
lazy from swarmbook.model.ledger import FILE as LEDGER_FILE
lazy from swarmbook.record.audit import Report
lazy from swarmbook.record.audit import audit as audit_run
lazy from swarmbook.record.audit_all import AuditOfAllRuns, audit_all
lazy from swarmbook.record.diff import compare_folders
lazy from swarmbook.record.index import write_index
lazy from swarmbook.record.manifest import FILE
lazy from swarmbook.record.mismatch import EXIT_UNTRUSTED
lazy from swarmbook.record.past_runs import read_past_runs
lazy from swarmbook.record.past_runs_table import past_runs_csv, past_runs_html, past_runs_table
lazy from swarmbook.record.report import write_report
lazy from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders
lazy from swarmbook.record.store import downloaded_runs, is_store_url
lazy from swarmbook.record.trust import remember_signer

#: The key under which click's context stores the address that a remote run was downloaded from.
_FETCHED_ADDRESS_KEY = "swarmbook.fetched"


class _RunLocation(click.Path):
    """A click parameter type for a run's local folder or its address in a store.

    A remote run is downloaded, and the copy is deleted when the command ends.
    """

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if ctx is not None and isinstance(value, str) and is_store_url(value):
            ctx.meta[_FETCHED_ADDRESS_KEY] = value
            return ctx.with_resource(downloaded_runs(value))
        return super().convert(value, param, ctx)


_RUN_LOCATION = _RunLocation(path_type=Path)


@click.command(epilog=example("swarmbook report runs/lab/2026-11-23T15-53-17Z --out report.html"))
@click.argument("run", type=_RUN_LOCATION, metavar="RUN")
@click.option(
    "--before",
    type=_RUN_LOCATION,
    metavar="RUN",
    help="Run to compare with.  [default: the previous run of the same notebooks]",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Write the report to this file instead of the run's directory. Required for a finished run, because any "
    "change to that directory makes `swarmbook audit` fail.",
)
@json_option
def report(run: Path, before: Path | None, out: Path | None, as_json: bool) -> None:
    """Regenerate the HTML report of a run.

    Also updates the index of the cluster's runs. The report is a single, self-contained file.
    """
    address = click.get_current_context().meta.get(_FETCHED_ADDRESS_KEY)
    if address and out is None:
        raise UsageError(
            "a report on a remote run requires an output file", where=address, next="repeat the command with --out FILE"
        )
    signature = ""
    if (run / FILE).is_file():
        audited = audit_run(run, home())
        signature = (
            audited.signature if audited.exit_code in (0, EXIT_UNTRUSTED) else f"failed verification: {audited.finding}"
        )
    try:
        written = {"report": os.path.relpath(write_report(run, before=before, out=out, signature=signature))}
        if RUN_FOLDER_NAME.fullmatch(run.resolve().name):
            written["index"] = os.path.relpath(write_index(run.resolve().parent))
    except OSError as error:
        raise WorldError(
            "the report could not be written", where=str(run), seen=error.strerror or str(error), next=f"df -h {run}"
        ) from error
    say(json.dumps(written) if as_json else "\n".join(written.values()))


@click.command(epilog=example("swarmbook audit runs/lab/2026-11-23T15-32-20Z --allowed-signers ~/.ssh/allowed_signers"))
@click.argument("folder", type=_RUN_LOCATION, metavar="RUN")
@click.option(
    "--allowed-signers",
    metavar="FILE",
    help=(
        "File that lists the trusted keys of operators and approvers. "
        " [default: required_approvers, Git's gpg.ssh.allowedSignersFile and the cluster's allowed signers]"
    ),
)
@click.option(
    "--cluster",
    metavar="NAME",
    help="Cluster that the run must belong to. By default, a run stored in runs/lab/ must belong to the cluster lab, "
    "and a run stored outside runs/ may belong to any cluster.",
)
@click.option("--run", metavar="ID", help="Expected run ID.  [default: the directory name]")
@click.option(
    "--remember",
    is_flag=True,
    help="Trust this run's signing key from now on. Applies only if you have no file of trusted keys (allowed signers) "
    "yet. Confirm the key's fingerprint with the signer first.",
)
@click.option(
    "--require-second-approver",
    "second",
    is_flag=True,
    help="Fail unless an allowed signer other than the operator approved the run's plan. Runs of `swarmbook verify` "
    "are exempt, unless they ran cells with unknown effects.",
)
@json_option
def audit(
    folder: Path,
    allowed_signers: str | None,
    cluster: str | None,
    run: str | None,
    remember: bool,
    second: bool,
    as_json: bool,
) -> None:
    """Check that a run record has not been modified.

    RUN is the directory of one run. To check all runs of a cluster and detect missing runs, pass their parent
    directory, such as runs/lab. The audit does not contact the cluster.

    Exit codes: 0 intact and signed by an allowed signer, 1 verification failed, 2 not a run directory, 3 ssh-keygen is
    not installed, 4 intact but not trusted (there is no allowed signers file to check it against).
    """
    report: Report | AuditOfAllRuns
    if not (folder / LEDGER_FILE).exists() and list_run_folders(folder):
        if run or remember:
            raise UsageError(
                "--run and --remember apply to a single run only",
                where=str(folder),
                next=f"name one run: swarmbook audit {shell_quoted(folder)}/RUN",
            )
        in_store = _FETCHED_ADDRESS_KEY in click.get_current_context().meta
        report = audit_all(folder, home(), allowed_signers, cluster=cluster, second_approver=second, in_store=in_store)
    else:
        report = audit_run(folder, home(), allowed_signers, cluster=cluster, run=run, second_approver=second)
        if remember and report.exit_code == EXIT_UNTRUSTED:
            remember_signer(folder, home(), cluster)
            report = audit_run(folder, home(), allowed_signers, cluster=cluster, run=run, second_approver=second)
    say(json.dumps(report.to_json(), indent=2) if as_json else report.to_text())
    sys.exit(report.exit_code)


@click.command(epilog=example("swarmbook diff runs/lab/2026-11-23T15-32-20Z runs/lab/2026-11-24T15-30-02Z"))
@click.argument("before", type=_RUN_LOCATION, metavar="A")
@click.argument("after", type=_RUN_LOCATION, metavar="B")
@json_option
def diff(before: Path, after: Path, as_json: bool) -> None:
    """Compare the checks and parameters of two runs.

    A and B are the directories of the earlier and the later run. Each difference has a label: `fixed` (the check failed
    in A and passed in B), `broke` (it passed in A and failed in B), `changed` (only the value differs), `new` (only in
    B) or `gone` (only in A).

    Exits with code 1 if the runs differ.
    """
    comparison = compare_folders(before, after)
    say(json.dumps(comparison.to_json(), indent=2) if as_json else comparison.to_text())
    sys.exit(comparison.exit_code)


@click.command(epilog=example("swarmbook history --since 2026-11 --until 2026-11 --out november.html"))
@click.option("--since", default="", metavar="DATE", help="First day or month in UTC, such as 2026-11-15 or 2026-11.")
@click.option("--until", default="", metavar="DATE", help="Last day or month, inclusive.")
@click.option("--allowed-signers", metavar="FILE", help="File that lists the trusted keys and names their owners.")
@click.option("--runs", default="", metavar="ADDRESS", help="Also list the runs in this store (runs_store).")
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Also write the complete table to a .csv or .html file.",
)
@json_option
def history(since: str, until: str, allowed_signers: str | None, runs: str, out: Path | None, as_json: bool) -> None:
    """Show what changed, who approved it and why.

    Lists the runs of all clusters and notebooks in the project, and audits each record. Also lists who used `sql --root`,
    `ssh`, `scp`, `export-kit` and `import-kit`. Exits with code 1 unless every run's record is verified.
    """
    if out is not None and out.suffix.lower() not in (".csv", ".html"):
        raise UsageError("the output format is unknown", where=str(out), next="use a name that ends in .csv or .html")
    entries = read_past_runs(home(), since=since, until=until, signers=allowed_signers, store=runs)
    period = " ".join(filter(None, [since and f"from {since}", until and f"until {until}"]))
    if out is not None:
        is_csv = out.suffix.lower() == ".csv"
        write_atomic(out, past_runs_csv(entries) if is_csv else past_runs_html(entries, period, out.parent))
    if as_json:
        say(json.dumps([vars(entry) for entry in entries], indent=2, default=str))
    else:
        say(
            past_runs_table(entries, brief=True).to_text(terminal_width())
            if entries
            else f"no runs in {home() / 'runs'} {period}".strip()
        )
    unverified = [entry for entry in entries if entry.is_suspect]
    for entry in unverified:
        say(f"{os.path.relpath(entry.folder)}: {entry.finding}", err=True)
    sys.exit(1 if unverified else 0)
