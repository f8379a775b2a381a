"""The command `schedule`."""

import os
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import click

from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import example, read_params, require_machines, say
from swarmbook.cli.notebook_options import NotebookCommand, NotebookOptions, warn_about_secrets, with_notebook_options
from swarmbook.cli.run import signing_key_option
from swarmbook.model.rundir import approvers_files, home
from swarmbook.params.notebook_secrets import refuse_literal_secrets, require_maskable_secrets
from swarmbook.render.schedule import COMMANDS, INTERVAL_MINUTES, Schedule, cron_line, systemd_units
from swarmbook.state.ssh_config import AGENT_FROM_ENVIRONMENT

#: Prefixes of the environment variables that hold restic's credentials, by the type of repository.
_CREDENTIAL_PREFIXES = {
    "rest": ("RESTIC_REST_",),
    "s3": ("AWS_",),
    "b2": ("B2_",),
    "azure": ("AZURE_",),
    "gs": ("GOOGLE_",),
    "swift": ("OS_", "ST_"),
    "rclone": ("RCLONE_",),
}
_CRON_PATH = ("/usr/bin", "/bin")


@click.command(
    cls=NotebookCommand, epilog=example("swarmbook schedule params/lab.yaml --every 15m --out ~/.config/systemd/user")
)
@click.argument("path", type=click.Path(dir_okay=False), metavar="PARAMS|NOTEBOOK")
@with_notebook_options
@signing_key_option
@click.option(
    "--what", type=click.Choice(list(COMMANDS)), help="Job to schedule.  [default: verify for PARAMS, run for NOTEBOOK]"
)
@click.option(
    "--every",
    type=click.Choice(list(INTERVAL_MINUTES)),
    help=f"Interval between runs.  [default: {', '.join(f'{every} for {what}' for what, (_, every) in COMMANDS.items())}]",
)
@click.option("--cron", is_flag=True, help="Print a crontab line instead of systemd units.")
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="FOLDER",
    help="Write the units to this directory, such as ~/.config/systemd/user, instead of printing them.",
)
@click.option(
    "--env-file",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    metavar="FILE",
    help="File of NAME=VALUE lines that sets the job's environment variables, such as the backup repository's "
    "credentials.",
)
def schedule(
    path: str,
    values: NotebookOptions,
    signing_key: str | None,
    what: str | None,
    every: str | None,
    cron: bool,
    out: Path | None,
    env_file: Path | None,
) -> None:
    """Generate a systemd timer or a crontab line.

    The command does not enable the timer or edit your crontab. You can schedule four jobs.

    `run` runs NOTEBOOK with the given values, and leaves a signed record each time.

    `verify` checks the cluster. The job reports only when a problem appears, changes or clears. It then prints a
    one-line summary, and notifies the programs or webhooks in the on_finish and on_failure parameters.

    `backup` takes a backup and runs a test restore.

    `archive` copies new binary logs to the backup repository. If you lose the whole cluster, you lose only the commits
    made since this job last ran.
    """
    if path.endswith(".ipynb"):
        job = _notebook_job(path, values, what or "run", every, env_file)
        signing_key = signing_key or os.environ.get("SWARMBOOK_SIGNING_KEY")
    elif what == "run" or values.arguments():
        raise UsageError(
            "the job `run` and the options that set values apply only to a notebook",
            next=f"swarmbook schedule NOTEBOOK -f {shell_quoted(path)}",
        )
    else:
        job = _cluster_job(path, what or "verify", every, env_file)
    if signing_key:
        if job.what == "archive":
            raise UsageError("the job `archive` signs no record", next="remove --signing-key")
        job = replace(
            job, arguments=(*job.arguments, "--signing-key", os.path.abspath(os.path.expanduser(signing_key)))
        )
    if cron and any("\n" in word for word in job.command):
        raise UsageError(
            "a crontab line cannot contain a line break", next="save the values in a file, and use -f FILE"
        )
    if cron:
        say(cron_line(job))
        return
    unit_files = systemd_units(job)
    if out is None:
        say("\n".join(f"# {name}\n{text}" for name, text in unit_files.items()), nl=False)
        return
    folder = out.expanduser()
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in unit_files.items():
        write_atomic(folder / name, text)
        say(f"wrote {folder / name}")
    timer = next(name for name in unit_files if name.endswith(".timer"))
    user = "" if folder.is_relative_to("/etc") else " --user"
    say(f"next: systemctl{user} daemon-reload && systemctl{user} enable --now {timer}")


def _notebook_job(path: str, values: NotebookOptions, what: str, every: str | None, env_file: Path | None) -> Schedule:
    if what not in ("run", "verify"):
        raise UsageError(f"the job `{what}` needs a parameter file", next="remove --what, or use --what verify")
    params, only = values.load(path)
    if what == "run" and (approvers := approvers_files(home(), Path.cwd(), Path(path).parent)):
        raise UsageError(
            "this project requires an approved plan for every run, so a scheduled run would be refused",
            where=str(approvers[0]),
            next="schedule the notebook in a project that has no such file",
        )
    from_environment = [name for name, value in params if str(value).startswith("env:")]
    if from_environment and not env_file:
        raise UsageError(
            "scheduled jobs cannot use your environment variables",
            where=", ".join(from_environment),
            next="save the value in a file with mode 0600 and use file:PATH, or add --env-file FILE",
        )
    require_maskable_secrets(dict(params))
    refuse_literal_secrets(values.command_line_values(), "the job's command line")
    warn_about_secrets(params, only)
    return Schedule(
        cluster=params.cluster,
        params=Path(path).absolute(),
        home=home().absolute(),
        program=Path(sys.argv[0]).absolute(),
        every=every or COMMANDS[what][1],
        what=what,
        env_file=env_file.absolute() if env_file else None,
        path=os.environ.get("PATH", ""),  # cells may start any program
        arguments=tuple(values.arguments()),
        cwd=Path.cwd(),
    )


def _cluster_job(path: str, what: str, every: str | None, env_file: Path | None) -> Schedule:
    params = read_params(path)
    require_machines(params, what)
    from_environment = [name for name, value in params.model_dump().items() if str(value).startswith("env:")]
    if params.ssh_agent == AGENT_FROM_ENVIRONMENT:
        from_environment.append("ssh_agent")
    if from_environment:
        raise UsageError(
            "scheduled jobs cannot use parameters that refer to your environment variables",
            where=", ".join(from_environment),
            wanted="file:PATH, or a socket path for ssh_agent",
            seen=", ".join(f"{name}: {getattr(params, name)}" for name in from_environment),
            next="save the value in a file with mode 0600 and use file:PATH; for ssh_agent, use the socket path",
        )
    uses_restic = what != "verify"
    prefixes = _CREDENTIAL_PREFIXES.get(params.backup_repository.partition(":")[0], ())
    if uses_restic and not env_file and (names := sorted(name for name in os.environ if name.startswith(prefixes))):
        raise UsageError(
            "scheduled jobs cannot use the backup repository's credentials from your environment",
            where=", ".join(names),
            wanted="a file with one NAME='VALUE' line for each variable",
            next=f"save the variables in a file with mode 0600; then: swarmbook schedule PARAMS --what {what} --env-file FILE",
        )
    restic = os.path.dirname(os.path.abspath(shutil.which("restic") or "/usr/bin/restic"))
    return Schedule(
        cluster=params.cluster,
        params=Path(path).absolute(),
        home=home().absolute(),
        program=Path(sys.argv[0]).absolute(),
        every=every or COMMANDS[what][1],
        what=what,
        env_file=env_file.absolute() if env_file else None,
        path=":".join([restic, *_CRON_PATH]) if uses_restic and restic not in _CRON_PATH else "",
    )
