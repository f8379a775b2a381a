"""docs/standby.md works with the production settings, on two clusters of one node. The tests run in order."""

import contextlib
import os
import signal
from collections.abc import Callable, Iterator
from typing import Any

import pymysql
import pytest

from .conftest import Lab, until
from .pages import type_commands
from .production import archived, outside_servers, parameters, repository
from .test_monitoring import alerts_named, wait_until_cleared
from .test_standby import LabPair, rows, takes_writes, write
from .test_takeover import last_snapshot
from .writer import SQL

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]
NEAR = "o1"
FAR = "s1"


@pytest.fixture(scope="module")
def settings(docker_engine: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[dict[str, Any]]]:
    """The production settings of two clusters, each with its own append-only repository."""
    small = {"swarm_managers": 1, "mariadb_port": SQL, "wait_timeout": 240, "archive_seconds": 5}
    with (
        outside_servers(docker_engine, tmp_path_factory.mktemp("near")) as near,
        outside_servers(docker_engine, tmp_path_factory.mktemp("far")) as far,
    ):
        yield [parameters(near) | small, parameters(far) | small]


@pytest.fixture(scope="module")
def pair(settings: list[dict[str, Any]], make_lab: Callable[..., Lab]) -> LabPair:
    near = make_lab([NEAR], **settings[0])
    password = f"file:{near.folder}/secrets/galera-password"
    far = make_lab([FAR], beside=near, **settings[1], standby_of=near.file(), mariadb_password=password)
    both = LabPair(near, far)
    both.ensure_built()
    write(near, "CREATE TABLE kept (number INT PRIMARY KEY)", "INSERT INTO kept VALUES (1)")
    return both


def type_each(lab: Lab, commands: list[str]) -> None:
    """Type one command at a time, so that each has its own timeout. `run` is skipped, because both labs are built."""
    for command in commands:
        if not command.startswith("swarmbook run "):
            type_commands(lab, [command])


def owners(lab: Lab) -> set[str]:
    return {snapshot.cluster for snapshot in repository(lab).contents().snapshots}


def assert_schedulers_work(pair: LabPair) -> None:
    for lab in (pair.first, pair.second):
        lab.book("run", "--only", "11").expect(0)
        assert owners(lab) == {lab.name}


def test_a_standby_cannot_back_up_to_the_repository_of_the_sources_schedulers(pair: LabPair) -> None:
    near = pair.first
    archived(near)
    pair.second.book(
        "backup",
        with_backups=False,
        backup_repository=near.params["backup_repository"],
        backup_password=f"file:{near.folder}/secrets/backup-password",
    ).refused(2, "swarmbook explain snapshot-of-another")
    assert owners(near) == {near.name}


def test_an_account_change_on_a_new_standby_is_refused(pair: LabPair) -> None:
    near = pair.first
    far = pair.second
    count = "SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'reporter'"
    near.book("sql", "--root", "CREATE USER reporter ACCOUNT LOCK").expect(0)
    near.book("backup").expect(0)
    far.book("restore", "--of", near.name, "--yes").expect(0)
    assert far.book("sql", "--root", count).expect(0).out.split()[-1] == "1"
    far.book("sql", "--root", "DROP USER reporter").expect(0)
    assert far.book("sql", "--root", count).expect(0).out.split()[-1] == "0"

    far.book("standby").refused(3, "DROP USER reporter", "swarmbook explain standby-not-seeded")
    assert takes_writes(far) == [FAR]


def test_the_manual_sets_up_a_standby_with_scheduled_backups_on_both_clusters(pair: LabPair) -> None:
    near = pair.first
    far = pair.second
    type_each(near, pair.commands("Set up replication"))
    write(near, "INSERT INTO kept VALUES (2)")
    until(lambda: rows(far, [FAR]) == [[1, 2]], timeout=60, pause=1)
    assert takes_writes(far) == []
    far.book("status").expect(0)
    assert_schedulers_work(pair)


def test_a_standby_computes_a_new_column_with_the_sources_settings(pair):
    change = "ALTER TABLE weeks ADD week INT DEFAULT (WEEK(day))"
    table = "CREATE TABLE weeks (day DATE PRIMARY KEY); INSERT INTO weeks VALUES ('2021-01-01')"
    pair.first.book("sql", f"{table}; SET default_week_format = 3; {change}").expect(0)
    for lab in (pair.first, pair.second):
        until(lambda lab=lab: lab.book("sql", "--root", "SELECT week FROM app.weeks").code == 0, pause=1)
        assert lab.book("sql", "--root", "SELECT week FROM app.weeks").out.split() == ["week", "53"]


def kill_switchover_after_the_fence(pair: LabPair) -> None:
    """Kill the command and its kernel, as a failure of the control host would."""
    far = pair.second
    running = far.start("standby", "--take-over", "switch", "--yes")

    def is_fenced() -> bool:
        with contextlib.suppress(pymysql.MySQLError, OSError):
            return not takes_writes(pair.first)
        return False

    running.until(is_fenced)
    running.process.kill()
    for pid in far.kernels():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    running.wait()
    until(lambda: not far.kernels())


def test_a_killed_switchover_is_reported_and_can_be_finished(pair: LabPair) -> None:
    near = pair.first
    far = pair.second
    assert not alerts_named(near, "StandbyFenced")
    kill_switchover_after_the_fence(pair)
    assert (takes_writes(near), takes_writes(far)) == ([], []), "the command was killed too late"

    finish = f"standby {far.file()} --take-over switch"
    for lab in (near, far):
        lab.book("status").expect(1, finish, "swarmbook explain standby-fenced")
    (alert,) = until(lambda: alerts_named(near, "StandbyFenced"), pause=1)
    assert "--take-over switch" in alert["next"]
    assert (takes_writes(near), takes_writes(far)) == ([], [])

    type_each(near, pair.commands("If a switchover is interrupted"))
    assert (takes_writes(near), takes_writes(far)) == ([], [FAR])
    write(far, "INSERT INTO kept VALUES (3)")
    far.book("status").expect(0)


def test_the_manual_makes_the_former_source_a_standby_from_the_other_repository(pair: LabPair) -> None:
    near = pair.first
    far = pair.second
    fence, backup, *repair = pair.commands("Make a lost source the standby")
    type_each(near, [fence, backup])
    snapshot = last_snapshot(near)
    near.params["standby_of"] = far.file()
    near.file()
    type_each(near, [block.replace("--snapshot ID", f"--snapshot {snapshot}") for block in repair])

    write(far, "INSERT INTO kept VALUES (4)")
    until(lambda: rows(near, [NEAR]) == [[1, 2, 3, 4]], timeout=60, pause=1)
    rescued = far.book("sql", "--root", "SELECT SUM(number) FROM rescue.kept").expect(0)
    assert rescued.out.split()[-1] == "3"
    wait_until_cleared(near, "StandbyFenced")
    assert_schedulers_work(pair)
