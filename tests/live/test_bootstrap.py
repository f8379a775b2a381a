"""Bootstrapping a new database on three members at once, and failures during the bootstrap."""

import shlex
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from .conftest import Lab, Running, until

pytestmark = pytest.mark.long

NODES = ["g1", "g2", "g3"]
VOLUME = "/var/lib/docker/volumes/galera-data/_data"
CONTAINER = "$(docker ps -q --filter name=galera_g)"


@pytest.fixture(scope="module")
def built(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES, swarm_managers=3, wait_timeout=240)
    lab.book("run", "--to", "06").expect(0)
    return lab


@pytest.fixture
def lab(built: Lab) -> Lab:
    """A swarm without a database."""
    built.machine("g1").sh("docker service rm $(docker service ls -q --filter name=galera_) 2>/dev/null || true")
    remove_volume = "timeout 200 sh -c 'while docker ps -aq --filter name=galera_g | xargs -r docker rm -f >/dev/null 2>&1; ! docker volume rm -f galera-data >/dev/null 2>&1; do sleep 0.2; done'"
    for node in NODES:
        built.machine(node).sh(remove_volume)
    (built.folder / "positions.json").unlink(missing_ok=True)
    return built


def run_until_bootstrapped(lab: Lab) -> Running:
    """Start a run, and return it when the first member has created the database."""
    run = lab.start("run", "--from", "07")
    run.until(lambda: lab.machine("g1").try_sh(f"ls {VOLUME}/bootstrapped")[0] == 0)
    return run


def log(lab: Lab, node: str) -> str:
    return lab.machine(node).sh(f"docker logs {CONTAINER} 2>&1")


def assert_one_cluster(lab: Lab, **params: Any) -> None:
    lab.book("verify", **params).expect(0)
    states = {lab.machine(node).sh(f"sed -n 's/^uuid: *//p' {VOLUME}/data/grastate.dat") for node in NODES}
    assert len(states) == 1, states
    assert not [node for node in NODES if lab.machine(node).try_sh(f"ls {VOLUME}/together")[0] == 0]


def assert_gtid_domain(lab: Lab) -> None:
    """Assert that a new transaction gets the cluster's GTID domain, on which archives and standbys depend."""
    write = "CREATE OR REPLACE TABLE app.counted (id INT PRIMARY KEY)"
    lab.machine("g1").sh(f"docker exec {CONTAINER} mariadb -e '{write}'")
    last = "SELECT WSREP_LAST_SEEN_GTID(), @@wsrep_gtid_domain_id"

    def last_gtids() -> set[str]:
        return {lab.machine(node).sh(f"docker exec {CONTAINER} mariadb -Ne '{last}'").strip() for node in NODES}

    until(lambda: len(last_gtids()) == 1, why=lambda: str(last_gtids()))
    gtid, domain = last_gtids().pop().split()
    assert gtid.startswith(f"{domain}-{domain}-"), gtid


@pytest.mark.parametrize("version", ["10.11", "11.8"])
def test_neither_a_bootstrap_nor_a_full_restart_needs_a_state_transfer(lab: Lab, version: str) -> None:
    params = {"mariadb_version": version, "mariadb_binlog_days": 1}
    lab.book("run", "--from", "07", **params).expect(0)
    for node in NODES[1:]:
        output = log(lab, node)
        assert "copied the data of galera-g1" in output and "state transfer needed: yes" not in output, output
    assert all(f"Starting MariaDB {version}" in log(lab, node) for node in NODES)
    assert_one_cluster(lab, **params)
    assert_gtid_domain(lab)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: lab.machine(node).sh(f"docker kill {CONTAINER}"), NODES))
    output: list[str] = []

    def verified() -> bool:
        done = lab.book("verify", **params)
        output[:] = [str(done)]
        return done.code == 0

    until(verified, why=lambda: output[0])
    assert all("state transfer needed: yes" not in log(lab, node) for node in NODES)
    assert_gtid_domain(lab)


#: A `cp` that pauses after the redo log. Any write during the pause makes the other files newer than the copied log.
SLOW_CP = """#!/bin/bash
[[ $* == *--sparse* ]] || exec quick-cp "$@"
for each in "${@:3:$#-3}"; do
    quick-cp "${@:1:2}" "$each" "${@: -1}"
    [[ $each != */ib_logfile0 ]] || sleep 3
done
"""


def test_members_start_from_a_consistent_copy_of_the_new_database_even_if_cp_is_slow(lab: Lab) -> None:
    """With binary logs, the first member queries InnoDB for its position.

    The query writes to the data files, so it must not run while they are being copied.
    """
    new = f"printf %s {shlex.quote(SLOW_CP)} > /bin/cp.new && chmod +x /bin/cp.new"
    slow = f"mount -o remount,rw / && cp /bin/cp /bin/quick-cp && {new} && mv /bin/cp.new /bin/cp"
    inside = f"nsenter -m -t $(docker inspect -f '{{{{.State.Pid}}}}' {CONTAINER}) sh -c {shlex.quote(slow)}"
    run = lab.start("run", "--from", "07", mariadb_binlog_days=1)
    run.until(lambda: lab.machine("g1").try_sh(inside)[0] == 0)
    run.wait().expect(0)
    assert all("copied the data of galera-g1" in log(lab, node) for node in NODES[1:])
    assert_one_cluster(lab, mariadb_binlog_days=1)


@pytest.mark.parametrize("victims", [["g1"], ["g2"], NODES], ids=["the-first", "another", "all"])
def test_the_bootstrap_completes_when_members_are_killed(lab: Lab, victims: list[str]) -> None:
    run = run_until_bootstrapped(lab)
    for node in victims:
        lab.machine(node).try_sh(f"docker kill {CONTAINER}")
    run.wait().expect(0)
    assert_one_cluster(lab)


def test_a_late_member_joins_after_the_others_have_started(lab: Lab) -> None:
    """The first member waits 30 s for the late member, and then continues without it."""
    run = lab.start("run", "--from", "07")
    late = lab.machine("g3")
    run.until(lambda: late.sh(f"echo {CONTAINER}"))
    late.sh(f"docker pause {CONTAINER}")
    run.until(lambda: "continuing galera: the database is new, and no report from galera-g3" in log(lab, "g1"))
    late.sh(f"docker unpause {CONTAINER}")
    run.wait().expect(0)
    assert_one_cluster(lab)


def test_a_killed_run_completes_the_bootstrap_when_it_is_run_again(lab: Lab) -> None:
    run_until_bootstrapped(lab).process.kill()
    until(lambda: lab.book("run", "--from", "07").code == 0)
    assert_one_cluster(lab)
