"""`schedule`: `verify`, `backup` or `archive` at regular times, by systemd or cron."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import click

from swarmbook.access.cluster import home
from swarmbook.access.ssh_config import ENVIRONMENT
from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.cli.common import example, require_machines, say
from swarmbook.params import load_params
from swarmbook.show.schedule import COMMANDS, EVERY, Watch, cron_line, units

__all__ = ["schedule"]

#: The environment variables from which restic takes its login, by kind of repository.
_LOGINS = {
    "rest": ("RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD"),
    "s3": ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE"),
}


@click.command(epilog=example("swarmbook schedule params/lab.yaml --every 15m --out ~/.config/systemd/user"))
@click.argument("path", type=click.Path(dir_okay=False), metavar="PARAMS")
@click.option("--what", type=click.Choice(list(COMMANDS)), default="verify", show_default=True, help="Job to schedule.")
@click.option(
    "--every",
    type=click.Choice(list(EVERY)),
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
    "--environment-file",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    metavar="FILE",
    help="File of NAME=VALUE lines that the job reads, such as the login of a rest: or s3: repository.",
)
def schedule(
    path: str, what: str, every: str | None, cron: bool, out: Path | None, environment_file: Path | None
) -> None:
    """Generate a systemd timer or a crontab line.

    The command does not enable the timer or edit your crontab. You can schedule three jobs.

    `verify` checks the cluster. It prints a line and calls the hooks only when a problem appears, changes or clears.

    `backup` takes a backup and runs a test restore.

    `archive` archives the binary logs. If you lose the whole cluster, you lose only the commits made since this job
    last ran.
    """
    params = load_params(path)
    require_machines(params, what)
    lost = [name for name, value in params.model_dump().items() if str(value).startswith("env:")]
    if params.ssh_agent == ENVIRONMENT:
        lost.append("ssh_agent")
    if lost:
        raise UsageError(
            "scheduled jobs cannot use parameters that refer to your environment variables",
            where=", ".join(lost),
            wanted="file:PATH, or a socket path for ssh_agent",
            seen=", ".join(f"{name}: {getattr(params, name)}" for name in lost),
            next="save the value in a file with mode 0600 and use file:PATH; for ssh_agent, use the socket path",
        )
    login = [name for name in _LOGINS.get(params.backup_repository.partition(":")[0], ()) if name in os.environ]
    if login and what != "verify" and environment_file is None:
        raise UsageError(
            "scheduled jobs cannot read the repository's login from your environment variables",
            where=", ".join(login),
            wanted="--environment-file FILE",
            next=f"save them as NAME=VALUE lines in a file with mode 0600; then: swarmbook schedule PARAMS --what {what} --environment-file FILE",
        )
    watch = Watch(
        params.cluster,
        Path(path).absolute(),
        home().absolute(),
        Path(sys.argv[0]).absolute(),
        every or COMMANDS[what][1],
        what,
        environment_file.absolute() if environment_file else None,
    )
    if cron:
        say(cron_line(watch))
        return
    made = units(watch)
    if out is None:
        say("\n".join(f"# {name}\n{text}" for name, text in made.items()), nl=False)
        return
    folder = out.expanduser()
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in made.items():
        write_atomic(folder / name, text)
        say(f"wrote {folder / name}")
    timer = next(name for name in made if name.endswith(".timer"))
    user = "" if folder.is_relative_to("/etc") else " --user"
    say(f"next: systemctl{user} daemon-reload && systemctl{user} enable --now {timer}")
