"""Scheduled commands: systemd units, the cron line, and reporting each problem only once."""

import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.model.checks import Check
from swarmbook.record.outcome import outcome_changed
from swarmbook.render.schedule import INTERVAL_MINUTES, Schedule, cron_line, systemd_units
from swarmbook.state.cluster import Cluster

GOOD = Check("sw1", "mounted", "yes", "yes", True)
BAD = Check("sw2", "mounted", "yes", "no", False)


def make_schedule(every: str, folder: str = "/srv/book of ours/100%", cluster: str = "lab") -> Schedule:
    home = Path(folder)
    return Schedule(cluster, home / "params" / "it's $HOME.yaml", home, Path("/opt/venv/bin/swarmbook"), every)


def times(field: str, count: int) -> list[int]:
    """Return the values that a crontab(5) field matches."""
    if field == "*":
        return list(range(count))
    begin, end, step = re.fullmatch(r"(\d+)(?:-(\d+)/(\d+))?", field).groups()  # type: ignore[union-attr]
    return list(range(int(begin), int(end) + 1, int(step))) if end else [int(begin)]


@pytest.mark.parametrize("every", INTERVAL_MINUTES)
@pytest.mark.parametrize("cluster", ["lab", "prod", "a1", "zz"])
def test_cron_runs_at_even_intervals(every: str, cluster: str) -> None:
    minute, hour, *rest = cron_line(make_schedule(every, cluster=cluster)).split(" ")[:5]
    assert rest == ["*", "*", "*"]
    day = sorted(h * 60 + m for h in times(hour, 24) for m in times(minute, 60))
    intervals = {b - a for a, b in zip(day, [*day[1:], day[0] + 1440])}
    assert intervals == {INTERVAL_MINUTES[every]}


def test_the_cron_command_is_quoted_correctly(tmp_path: Path) -> None:
    folder = tmp_path / "book of ours" / "100%"
    folder.mkdir(parents=True)
    log = tmp_path / "seen"
    program = tmp_path / "swarmbook"
    program.write_text(f'#!/bin/sh\n{{ pwd; echo "$SWARMBOOK_HOME"; for w; do echo "$w"; done; }} > {log}\n')
    program.chmod(0o755)
    line = cron_line(Schedule("lab", folder / "it's $HOME.yaml", folder, program, "1h")).split(" ", 5)[5]
    assert "%" not in line.replace("\\%", "")  # crontab(5): an unescaped % ends the command
    subprocess.run(["sh", "-c", line.replace("\\%", "%")], check=True)
    assert log.read_text().splitlines() == [
        str(folder),
        str(folder),
        "verify",
        f"{folder}/it's $HOME.yaml",
        "--on-change",
    ]


def test_systemd_units_escape_special_characters() -> None:
    files = systemd_units(make_schedule("15m"))
    assert list(files) == ["swarmbook-verify-lab.service", "swarmbook-verify-lab.timer"]
    service, timer = files.values()
    assert (
        'ExecStart=/opt/venv/bin/swarmbook verify "/srv/book of ours/100%%/params/it\'s $$HOME.yaml" --on-change\n'
        in service
    )
    assert "WorkingDirectory=/srv/book of ours/100%%\n" in service
    assert 'Environment="SWARMBOOK_HOME=/srv/book of ours/100%%"\n' in service
    assert "OnUnitInactiveSec=15min\n" in timer and "WantedBy=timers.target" in timer


def test_the_archive_and_backup_jobs_get_separate_systemd_units() -> None:
    service, timer = systemd_units(replace(make_schedule("1m"), what="archive")).values()
    assert "swarmbook archive " in service and "--on-change" not in service
    assert "OnUnitInactiveSec=40s\nAccuracySec=1s\n" in timer, "the pause plus the run time should be about a minute"
    files = systemd_units(replace(make_schedule("1d"), what="backup"))
    assert "swarmbook-backup-lab.timer" in files and "--verify\n" in files["swarmbook-backup-lab.service"]
    assert cron_line(replace(make_schedule("1m"), what="archive")).startswith("0-59/1 * * * * ")


def params(home: Path, text: str = "") -> Path:
    file = home / "lab.yaml"
    file.write_text(f"cluster: lab\nnodes: [sw1, sw2]\nswarm_managers: 1\n{text}")
    return file


def test_the_command_writes_units_and_prints_how_to_enable_them(home: Path, cluster: Cluster) -> None:
    out = home / "units"
    done = CliRunner().invoke(main, ["schedule", str(params(home)), "--every", "2h", "--out", str(out)])
    assert done.exit_code == 0, done.output
    assert "systemctl --user daemon-reload && systemctl --user enable --now swarmbook-verify-lab.timer" in done.output
    assert "OnUnitInactiveSec=120min" in (out / "swarmbook-verify-lab.timer").read_text()
    shown = CliRunner().invoke(main, ["schedule", str(params(home)), "--cron"]).output
    assert shown.count("\n") == 1 and str(home) in shown
    shown = CliRunner().invoke(main, ["schedule", str(params(home)), "--what", "archive"]).output
    assert "# swarmbook-archive-lab.timer" in shown and "OnUnitInactiveSec=40s" in shown


def test_scheduling_is_refused_if_a_secret_comes_from_an_environment_variable(home: Path, cluster: Cluster) -> None:
    file = params(home, "mariadb_password: env:PASSWORD\n")
    done = CliRunner().invoke(main, ["schedule", str(file)])
    assert done.exit_code == 2 and "mariadb_password" in done.output and "file:PATH" in done.output


def test_scheduling_requires_repository_credentials_in_an_environment_file(home: Path, cluster: Cluster) -> None:
    command = ["schedule", str(params(home, "backup_repository: 'rest:https://localhost:1/galera/'\n"))]
    runner = CliRunner(env={"RESTIC_REST_PASSWORD": "made-up-for-this"})
    done = runner.invoke(main, [*command, "--what", "backup"])
    assert done.exit_code == 2 and "RESTIC_REST_PASSWORD" in done.output and "--env-file FILE" in done.output
    assert "made-up-for-this" not in done.output
    assert runner.invoke(main, command).exit_code == 0, "verify does not use the repository"
    (home / "restic.env").touch()
    done = runner.invoke(main, [*command, "--what", "archive", "--env-file", str(home / "restic.env")])
    assert f"\nEnvironmentFile={home}/restic.env\n" in done.output


def test_a_cron_job_gets_the_credentials_and_finds_restic(
    home: Path, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = home / "my programs"
    programs.mkdir()
    for name, script in (("restic", 'echo "$RESTIC_REST_PASSWORD"'), ("swarmbook", "restic")):
        (programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (programs / name).chmod(0o755)
    (home / "restic.env").write_text("RESTIC_REST_PASSWORD='made up'\n")
    monkeypatch.setenv("PATH", str(programs))
    monkeypatch.setattr("sys.argv", [str(programs / "swarmbook")])
    options = ["--what", "backup", "--cron", "--env-file", str(home / "restic.env")]
    job = CliRunner().invoke(main, ["schedule", str(params(home)), *options]).output.split(" ", 5)[5]
    done = subprocess.run(["/bin/sh", "-c", job], env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True)
    assert done.stdout == "made up\n"


def test_scheduling_is_refused_if_the_ssh_agent_comes_from_the_environment(home: Path, cluster: Cluster) -> None:
    file = params(
        home,
        "provider: generic\nhosts: [sw1=root@10.0.0.1, sw2=root@10.0.0.2]\nssh_agent: SSH_AUTH_SOCK\nconsul_source: debian\n",
    )
    done = CliRunner().invoke(main, ["schedule", str(file)])
    assert done.exit_code == 2 and "ssh_agent: SSH_AUTH_SOCK" in done.output and "socket" in done.output


def test_a_cluster_without_machines_cannot_be_scheduled(home: Path) -> None:
    done = CliRunner().invoke(main, ["schedule", str(params(home))])
    assert done.exit_code == 2 and "swarmbook run " in done.output


@pytest.mark.needs("systemd-analyze")
def test_systemd_accepts_the_units(tmp_path: Path) -> None:
    program = tmp_path / "swarmbook"
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    files = systemd_units(Schedule("lab", tmp_path / "it's.yaml", tmp_path, program, "1h"))
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    subprocess.run(
        ["systemd-analyze", "verify", *(tmp_path / name for name in files)],
        check=True,
        env={**os.environ, "SYSTEMD_PAGER": ""},
    )


@pytest.mark.slow
def test_a_failure_and_its_recovery_are_each_reported_once(cluster: Cluster, recorded: Callable[..., Path]) -> None:
    day = iter(range(1, 30))

    def run(*checks: Check, status: str = "completed") -> bool:
        return outcome_changed(recorded(cluster, f"2026-01-{next(day):02}T00-00-00Z", checks=checks, status=status))

    assert not run(GOOD)  # a first run that passes is not reported
    assert not run(GOOD)
    assert run(GOOD, BAD)
    # If the same check fails again with a different value, the failure is not reported again.
    assert not run(GOOD, Check("sw2", "mounted", "yes", "read-only", False))
    assert run(Check("sw1", "mounted", "yes", "no", False), BAD)
    assert run(GOOD, GOOD)
    assert not run(GOOD)


def test_a_failing_first_run_is_reported(cluster: Cluster, recorded: Callable[..., Path]) -> None:
    assert outcome_changed(recorded(cluster, "2026-01-01T00-00-00Z", checks=[BAD]))


def test_a_repeated_run_failure_without_failed_checks_is_reported_once(
    cluster: Cluster, recorded: Callable[..., Path]
) -> None:
    recorded(cluster, "2026-01-01T00-00-00Z", checks=[GOOD])
    assert outcome_changed(recorded(cluster, "2026-01-02T00-00-00Z", checks=[GOOD], status="failed"))
    assert not outcome_changed(recorded(cluster, "2026-01-03T00-00-00Z", checks=[GOOD], status="failed"))


def test_the_comparison_with_the_previous_run_skips_interrupted_and_unreadable_runs(
    cluster: Cluster, recorded: Callable[..., Path]
) -> None:
    recorded(cluster, "2026-01-01T00-00-00Z", checks=[BAD])
    recorded(cluster, "2026-01-02T00-00-00Z", checks=[GOOD], status="interrupted")
    broken = recorded(cluster, "2026-01-03T00-00-00Z", checks=[GOOD])
    for file in ("ledger.jsonl", "summary.json"):
        (broken / file).write_text("{")
    assert not outcome_changed(recorded(cluster, "2026-01-04T00-00-00Z", checks=[BAD]))


def test_a_job_reads_the_repository_credentials_from_a_file(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Cluster, "exists", lambda _: True)
    monkeypatch.setenv("RESTIC_REST_PASSWORD", "not-for-the-unit")
    (home / "p.yaml").write_text("cluster: lab\nbackup_repository: rest:https://nas.example/galera/\n")
    (home / "login").touch()
    words = ["schedule", str(home / "p.yaml"), "--what", "backup"]
    refused = CliRunner().invoke(main, words)
    assert refused.exit_code == 2 and "RESTIC_REST_PASSWORD" in refused.output and "not-for" not in refused.output
    words += ["--env-file", str(home / "login")]
    assert f"\nEnvironmentFile={home}/login\n" in CliRunner().invoke(main, words).output
    assert f"set -a && . {home}/login && " in CliRunner().invoke(main, [*words, "--cron"]).output


@pytest.mark.needs("systemd-analyze")
def test_systemd_accepts_a_notebooks_units_for_every_interval(tmp_path: Path) -> None:
    for every in INTERVAL_MINUTES:
        arguments = ("-y", f"every: {every}\nshare: 5%", "-r", "label", "")
        job = Schedule("job", tmp_path / "job.ipynb", tmp_path, Path("/bin/true"), every, "run", arguments=arguments)
        for name, text in systemd_units(job).items():
            (tmp_path / name).write_text(text)
    units = list(tmp_path.glob("swarmbook-run-job-*"))
    result = subprocess.run(["systemd-analyze", "verify", "--man=no", *units], capture_output=True, text=True)
    assert len(units) == 2 * len(INTERVAL_MINUTES)
    assert result.returncode == 0 and "swarmbook-run" not in result.stderr, result.stderr
