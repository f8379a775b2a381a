"""A production cluster built by release 0.2.0 upgrades in place, and its backups, kit, notebook and records still work."""

import shutil
from types import SimpleNamespace

import pytest

from .conftest import until
from .production import WRITER, archived, outside_servers, parameters, repository
from .releases import Release
from .writer import ask, written

pytestmark = pytest.mark.long

RELEASE = "edee5f5"
NODES = ["u1", "u2"]
ACCOUNTS = {"mariadb_databases": ["shop"], "mariadb_users": ["report"], "mariadb_grants": ["SELECT on shop to report"]}


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    with outside_servers(docker_engine, tmp_path_factory.mktemp("outside")) as servers:
        yield servers


@pytest.fixture(scope="module")
def released(outside, make_lab, tmp_path_factory):
    """A cluster built by an earlier release, with a recovery kit and rows 1 to 3 archived.

    ``gtid`` is the GTID before row 3.
    """
    lab = make_lab(NODES, swarm_managers=1, mariadb_port=3306, with_notebooks=[40], **parameters(outside), **ACCOUNTS)
    release = Release(RELEASE, lab, tmp_path_factory.mktemp("release"))
    shutil.copy(release.source / "examples" / "40_check_disk.ipynb", lab.home / "notebooks")
    release.swarmbook("run")
    first_run = lab.runs[-1]
    for statement in ("CREATE TABLE kept (id INT PRIMARY KEY)", "INSERT INTO kept VALUES (1), (2)"):
        ask(lab, "u1", statement, at=WRITER)
    ((gtid,),) = ask(lab, "u1", "SELECT @@gtid_binlog_pos", at=WRITER)
    ask(lab, "u1", "INSERT INTO kept VALUES (3)", at=WRITER)
    archived(lab)
    kit = release.source / "kit"
    release.swarmbook("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", str(kit))
    return SimpleNamespace(lab=lab, gtid=gtid, kit=kit, first_run=first_run)


def as_root(lab, node, query):
    return lab.machine(node).sh(f'docker exec $(docker ps -q --filter name=galera_{node}) mariadb -N -e "{query}"')


def member_image(lab, node):
    return lab.machine(node).sh(f"docker ps --filter name=galera_{node} --format '{{{{.Image}}}}'")


def test_a_run_upgrades_the_cluster_without_losing_a_commit(released):
    lab = released.lab
    images = {node: member_image(lab, node) for node in NODES}
    account = as_root(lab, "u2", "SHOW GRANTS FOR report")
    backups = {snapshot.id for snapshot in repository(lab).contents().snapshots}
    assert "shop" in account and backups
    with written(lab, NODES, NODES):
        lab.book("run").expect(0)
    assert lab.summary()["chapters"][-1]["number"] == "40"
    for node in NODES:
        assert member_image(lab, node) not in ("", images[node])
        assert ask(lab, node, "SELECT id FROM kept ORDER BY id") == [(1,), (2,), (3,)]
    assert as_root(lab, "u2", "SHOW GRANTS FOR report") == account
    assert archived(lab).scheduled and backups <= {snapshot.id for snapshot in repository(lab).contents().snapshots}
    lab.swarmbook("audit", str(released.first_run)).expect(0)


def test_monitoring_works_after_the_upgrade_and_no_changes_remain(released):
    lab = released.lab
    lab.book("run").expect(0)
    lab.book("plan", "--check").expect(0)
    lab.book("alerts", "--test").expect(0)
    until(lambda: lab.book("alerts").code == 0, pause=2)


def test_scheduled_backups_of_an_earlier_release_can_be_restored(released):
    lab = released.lab
    lab.book("restore", "--only", "app.kept", "--to", released.gtid).expect(0)
    assert as_root(lab, "u2", "SELECT id FROM app_restored.kept ORDER BY id").split() == ["1", "2"]


def test_a_recovery_kit_from_an_earlier_release_rebuilds_the_cluster(released, outside, make_lab):
    lab = released.lab
    account = as_root(lab, "u1", "SHOW GRANTS FOR report")
    lab.book("cancel", "--yes").expect(0)
    new = make_lab(NODES)
    shutil.copy(lab.home / "notebooks" / "40_check_disk.ipynb", new.home / "notebooks")
    arguments = (str(released.kit), "-i", str(outside.folder / "colleague"), "--as", new.name, "--yes")
    new.swarmbook("restore-kit", *arguments, env={"HOME": str(new.home)}).expect(0)
    assert ask(new, "u1", "SELECT id FROM kept ORDER BY id", at=WRITER) == [(1,), (2,), (3,)]
    assert as_root(new, "u1", "SHOW GRANTS FOR report") == account
