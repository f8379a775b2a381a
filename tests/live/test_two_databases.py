"""Two databases on the same three nodes. An operation on one must not affect the other."""

import contextlib
import json
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from .conftest import Lab, until
from .writer import SQL, ask, written

pytestmark = pytest.mark.long
NODES = ["t1", "t2", "t3"]
SHOP: dict[str, Any] = {"mariadb_cluster_name": "shop", "mariadb_port": 0}


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=3, lab_disk_gb=4, mariadb_port=SQL, with_endpoint=True)


def ensure_both(lab: Lab) -> None:
    """Ensure that both databases exist."""
    lab.ensure_built()
    if "shop_t1" not in lab.machine("t1").sh("docker service ls --format '{{.Name}}'"):
        lab.book("run", "--from", "07", **SHOP).expect(0)


def containers(lab: Lab, database: str) -> dict[str, str]:
    """Return the container ID of each member."""
    name = f"label=com.docker.swarm.service.name={database}_"
    return {node: lab.machine(node).sh(f"docker ps -q --filter {name}{node}").strip() for node in NODES}


def shop_sql(lab: Lab, node: str, sql: str) -> str:
    return lab.machine(node).sh(
        f'docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=shop_{node}) mariadb -N -B app -e "{sql}"'
    )


@contextlib.contextmanager
def first_database_unaffected(lab: Lab) -> Iterator[None]:
    """Assert that the first database keeps serving, and that its members are not restarted."""
    before = containers(lab, "galera")
    assert all(before.values())
    with written(lab, NODES, NODES[:1]):
        yield
    assert containers(lab, "galera") == before


def test_each_database_has_its_own_endpoint(lab: Lab) -> None:
    ensure_both(lab)
    endpoints = {
        name: lab.book("endpoint", "--json", **params).expect(0).json
        for name, params in (("galera", {}), ("shop", SHOP))
    }
    assert endpoints["galera"]["writer"]["password_file"] != endpoints["shop"]["writer"]["password_file"]
    for params in ({}, SHOP):
        lab.book("verify", "--quiet", **params).expect(0, " 0 failed; ")
        lab.book("use", "--seconds", "3", **params).expect(0)
        lab.book("plan", "--check", **params).expect(0)


def test_each_database_has_its_own_monitoring(lab: Lab) -> None:
    """Notebook 24 checks that Prometheus scrapes only this database's members, and that all of them respond."""
    ensure_both(lab)
    with first_database_unaffected(lab):
        for params in (SHOP, {}):
            lab.book("run", "--only", "24", **params).expect(0)
    names = lab.machine("t1").sh("docker service ls --format '{{.Name}}'").split()
    assert {"galera-watch_prometheus", "shop-watch_prometheus"} <= set(names)


def test_the_second_database_supports_switchover_restart_and_scaling(lab: Lab) -> None:
    ensure_both(lab)
    shop_sql(lab, "t1", "CREATE TABLE IF NOT EXISTS kept (id INT PRIMARY KEY); REPLACE INTO kept VALUES (42)")
    progress_file = lab.folder / "rolling.json"  # simulates an interrupted roll
    progress_file.write_text(json.dumps({"what": "members", "done": ["t1"], "drained": "", "database": "shop"}))
    lab.book("roll", "members").refused(2, "swarmbook explain rolling-under-way", "with mariadb_cluster_name: shop")
    progress_file.unlink()
    with first_database_unaffected(lab):
        old = containers(lab, "shop")
        lab.book("switch-writer", "t2", **SHOP).expect(0)
        lab.book("roll", "members", **SHOP).expect(0)
        new = containers(lab, "shop")
        assert all(new[node] and new[node] != old[node] for node in NODES)
        lab.book("scale", "--yes", **SHOP, galera_nodes=["t1", "t2"]).expect(0)
        assert not containers(lab, "shop")["t3"]
        lab.book("run", "--from", "07", **SHOP).expect(0)
    assert {shop_sql(lab, node, "SELECT id FROM kept") for node in NODES} == {"42"}


def test_rolling_the_engines_waits_for_the_members_of_both_databases(lab: Lab) -> None:
    ensure_both(lab)
    t1, nowhere = lab.machine("t1"), "node.labels.name==nowhere"
    t1.sh(f"docker service update -d --constraint-add {nowhere} shop_t2")
    until(lambda: not containers(lab, "shop")["t2"])
    lab.book("roll", "engines", wait_timeout=10).refused(3, "0/1 shop_t2", "swarmbook explain gate-closed")
    for node in NODES:  # Give the roll up, as the manual describes.
        lab.machine(node).sh("cd /etc/swarmbook/state && rm operations roll")
    t1.sh(f"docker service update -d --constraint-rm {nowhere} shop_t2")
    lab.book("run", "--from", "07", **SHOP).expect(0)


def test_the_shared_cas_are_not_rotated(lab: Lab) -> None:
    ensure_both(lab)
    bundles = {file: file.read_bytes() for file in (lab.folder / "pki").glob("*/ca.pem")}
    assert bundles
    for name in ("replication", "database", "all"):
        lab.book("rotate", name).expect(2, "shop")
    lab.book("rotate", "all", "--lost-directory", "--yes").expect(2, "shop")
    assert {file: file.read_bytes() for file in bundles} == bundles
    lab.book("status").expect(0)


def test_the_second_database_is_restored_and_recovered(lab: Lab) -> None:
    ensure_both(lab)
    shop_sql(lab, "t1", "CREATE TABLE IF NOT EXISTS kept (id INT PRIMARY KEY); REPLACE INTO kept VALUES (42)")
    with first_database_unaffected(lab):
        lab.book("backup", **SHOP).expect(0)
        shop_sql(lab, "t2", "DROP TABLE kept")
        lab.book("restore", "--yes", "--snapshot", "latest", **SHOP).expect(0)
        assert {shop_sql(lab, node, "SELECT id FROM kept") for node in NODES} == {"42"}
        for node in NODES:
            lab.machine("t1").sh(f"docker service scale -d shop_{node}=0")
        until(lambda: not any(containers(lab, "shop").values()))
        for node in NODES:
            lab.machine("t1").sh(f"docker service scale -d shop_{node}=1")
        lab.book("recover", "--yes", **SHOP).expect(0)
    assert {shop_sql(lab, node, "SELECT id FROM kept") for node in NODES} == {"42"}


def test_a_node_with_members_of_both_databases_is_replaced(lab: Lab) -> None:
    ensure_both(lab)
    shop_sql(lab, "t1", "CREATE TABLE IF NOT EXISTS kept (id INT PRIMARY KEY); REPLACE INTO kept VALUES (42)")
    with written(lab, NODES, ["t1", "t2"]):
        lab.docker.api.kill(lab.machine("t3").container)
        lab.book("replace", "t3", "--yes").expect(0)
        lab.book("run", "--from", "07", **SHOP).expect(0)
    assert shop_sql(lab, "t3", "SELECT id FROM kept") == "42"
    for params in ({}, SHOP):
        lab.book("verify", "--quiet", **params).expect(0, " 0 failed; ")


def test_destroy_lists_the_data_of_both_databases(lab: Lab) -> None:
    ensure_both(lab)
    output = lab.book("destroy").expect(2).output
    assert "galera-data" in output and "shop-data" in output
    assert ask(lab, "t1", "SELECT 1") == [(1,)]
