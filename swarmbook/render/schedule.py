"""Generate systemd timers and cron entries."""

import hashlib
import re
import shlex
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

#: The intervals that both systemd and cron can express, in minutes.
INTERVAL_MINUTES: Mapping[str, int] = {
    "1m": 1,
    "5m": 5,
    "10m": 10,
    "15m": 15,
    "30m": 30,
    "1h": 60,
    "2h": 120,
    "3h": 180,
    "4h": 240,
    "6h": 360,
    "8h": 480,
    "12h": 720,
    "1d": 1440,
}
#: The commands that can be scheduled, each with its options and default interval.
COMMANDS: Mapping[str, tuple[tuple[str, ...], str]] = {
    "verify": (("--on-change",), "1h"),
    "backup": (("--verify",), "1d"),
    "archive": ((), "1m"),
    "run": ((), "1d"),
}
#: The approximate duration of `archive`, in seconds. The pause between jobs is shortened by this amount, so that no
#: transaction stays unarchived for longer than the interval.
_ARCHIVE_DURATION_S = 20


@dataclass(frozen=True)
class Schedule:
    """A command and its interval.

    Args:
        params: The absolute path of the parameter file or notebook.
        home: The absolute path of the project directory.
        program: The absolute path of the swarmbook command.
        every: One of :data:`INTERVAL_MINUTES`.
        what: One of :data:`COMMANDS`.
        env_file: The absolute path of a file of ``NAME=VALUE`` lines for the job's environment.
        path: The job's PATH; empty for the scheduler's default.
        arguments: Further arguments of the command.
        cwd: The job's working directory; by default ``home``.
    """

    cluster: str
    params: Path
    home: Path
    program: Path
    every: str
    what: str = "verify"
    env_file: Path | None = None
    path: str = ""
    arguments: tuple[str, ...] = ()
    cwd: Path | None = None

    @property
    def command(self) -> list[str]:
        """The command's argument list."""
        program = [sys.executable, "-m", "swarmbook"] if self.program.name == "__main__.py" else [str(self.program)]
        return [*program, self.what, str(self.params), *COMMANDS[self.what][0], *self.arguments]

    @property
    def name(self) -> str:
        """The name of the units. A notebook can be scheduled several times, with different arguments."""
        name = f"swarmbook-{self.what}-{self.cluster}"
        if self.params.suffix != ".ipynb":
            return name
        return f"{name}-{hashlib.sha256(ascii((str(self.params), self.arguments)).encode()).hexdigest()[:6]}"


def _quote_for_unit(text: str) -> str:
    """Quote a word for a command line or an assignment in a systemd unit; see systemd.syntax(7) and systemd.unit(5)."""
    text = text.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("\n", "\\n")
    return f'"{text}"' if not text or re.search(r"[^A-Za-z0-9_./:@+,=%-]", text) else text


def systemd_units(schedule: Schedule) -> dict[str, str]:
    """Return the contents of a systemd service and its timer, by file name."""
    subject = schedule.cluster if schedule.params.suffix == ".ipynb" else f"the cluster {schedule.cluster}"
    command = " ".join(_quote_for_unit(word).replace("$", "$$") for word in schedule.command)
    more = f"Environment={_quote_for_unit(f'PATH={schedule.path}')}\n" if schedule.path else ""
    if schedule.env_file:
        more += f"EnvironmentFile={str(schedule.env_file).replace('%', '%%')}\n"
    service = f"""[Unit]
Description=swarmbook {schedule.what} of {subject}
Documentation=man:systemd.timer(5)
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
WorkingDirectory={str(schedule.cwd or schedule.home).replace("%", "%%")}
Environment={_quote_for_unit(f"SWARMBOOK_HOME={schedule.home}")}
{more}ExecStart={command}
"""
    minutes = INTERVAL_MINUTES[schedule.every]
    timer = f"""[Unit]
Description=swarmbook {schedule.what} of {subject}, every {schedule.every}

[Timer]
{_trigger(schedule)}
AccuracySec={"1s" if minutes == 1 else "30s"}

[Install]
WantedBy=timers.target
"""
    return {f"{schedule.name}.service": service, f"{schedule.name}.timer": timer}


def _trigger(schedule: Schedule) -> str:
    minutes = INTERVAL_MINUTES[schedule.every]
    if schedule.what != "run":
        pause = f"{minutes * 60 - _ARCHIVE_DURATION_S}s" if schedule.what == "archive" else f"{minutes}min"
        return f"OnActiveSec=1min\nOnUnitInactiveSec={pause}"
    # A notebook repeats its effects, so it runs at fixed times, and not again after every boot.
    hour, minute = _first_start(schedule)
    if minutes < 60:
        return f"OnCalendar=*:{minute:02}/{minutes}"
    if minutes < 1440:
        return f"OnCalendar={hour:02}/{minutes // 60}:{minute:02}"
    return f"OnCalendar={hour:02}:{minute:02}\nPersistent=true"


def _first_start(schedule: Schedule) -> tuple[int, int]:
    """Return the hour and minute of a day's first job. They are derived from the cluster's name, to spread the load."""
    minutes = INTERVAL_MINUTES[schedule.every]
    seed = int(hashlib.sha256(schedule.cluster.encode()).hexdigest(), 16)
    return (seed // 60) % max(minutes // 60, 1), seed % min(minutes, 60)


def cron_line(schedule: Schedule) -> str:
    """Return a crontab line."""
    minutes = INTERVAL_MINUTES[schedule.every]
    hour, minute = _first_start(schedule)
    if minutes <= 60:
        when = f"{minute}-59/{minutes} * * * *" if minutes < 60 else f"{minute} * * * *"
    else:
        when = f"{minute} {hour}-23/{minutes // 60} * * *" if minutes < 1440 else f"{minute} {hour} * * *"
    home = shlex.quote(str(schedule.home))
    cwd = shlex.quote(str(schedule.cwd or schedule.home))
    command = shlex.join(schedule.command)
    load = f"set -a && . {shlex.quote(str(schedule.env_file))} && " if schedule.env_file else ""
    path = f"PATH={shlex.quote(schedule.path)} " if schedule.path else ""
    # cron treats an unescaped % as the start of the command's input, even between quotes (crontab(5)).
    return f"{when} cd {cwd} && {load}{path}SWARMBOOK_HOME={home} {command}".replace("%", "\\%")
