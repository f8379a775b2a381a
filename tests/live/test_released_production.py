"""A production cluster and its standby, both built by release 0.6.0, follow the changelog's upgrade steps under writes.

They are then switched to the stock server and back. The tests run in order.
"""

import shutil
from types import SimpleNamespace

import pytest

from .conftest import until
from .production import WRITER, archived, outside_servers, parameters, repository
from .releases import Release, as_root, member_image, restore_kit
from .test_standby import rows, takes_writes, write
from .test_stock_server import modes
from .writer import SQL, ask, written

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

RELEASE = "a168ddad"
NEAR = ["o1", "o2", "o3"]
FAR = "s1"
COMMON = {"defaults": True, "swarm_managers": 1, "mariadb_port": SQL, "wait_timeout": 300}
ACCOUNTS = {"mariadb_databases": ["shop"], "mariadb_users": ["report"], "mariadb_grants": ["SELECT on shop to report"]}
OWN_NOTEBOOK = "40_check_disk.ipynb"
GRANTS = "SHOW GRANTS FOR report"


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    with outside_servers(docker_engine, tmp_path_factory.mktemp("outside")) as servers:
        yield servers


@pytest.fixture(scope="module")
def released(outside, make_lab, tmp_path_factory):
    """Both clusters with row 1. ``gtids`` holds the GTID of each row, and ``backups`` the release's backups."""
    near = make_lab(NEAR, **COMMON, **parameters(outside), **ACCOUNTS, with_notebooks=[40])
    folder = tmp_path_factory.mktemp("release")
    source = Release(RELEASE, near, folder)
    source.create_project()
    shutil.copy(folder / "examples" / OWN_NOTEBOOK, near.home / "notebooks")
    far = make_lab(
        [FAR],
        beside=near,
        **COMMON,
        with_endpoint=True,
        mariadb_binlog_days=1,
        standby_of=near.file(),
        backup_repository=near.params["backup_repository"],
        backup_password=f"file:{near.folder}/secrets/backup-password",
        mariadb_password=f"file:{near.folder}/secrets/galera-password",
    )
    standby = Release(RELEASE, far, folder)

    source.swarmbook("run")
    write(near, "CREATE TABLE kept (number INT PRIMARY KEY)")
    source.swarmbook("backup")
    standby.swarmbook("run")
    # The tests' clients read the password from each lab's own folder.
    (far.folder / "secrets" / "galera-password").write_text(near.secret("galera-password"))
    standby.swarmbook("restore", "--of", near.name, "--yes")
    standby.swarmbook("standby")
    source.swarmbook("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", str(folder / "kit"))

    clusters = SimpleNamespace(near=near, far=far, kit=folder / "kit", gtids=[], grants=as_root(near, NEAR[0], GRANTS))
    add_row(clusters)
    archived(near)
    clusters.backups = backup_ids(near)
    return clusters


def backup_ids(lab):
    return {snapshot.id for snapshot in repository(lab).contents().snapshots}


def add_row(clusters):
    """Insert the next row, and wait until the standby has it."""
    number = len(clusters.gtids) + 1
    write(clusters.near, f"INSERT INTO kept VALUES ({number})")
    ((gtid,),) = ask(clusters.near, NEAR[0], "SELECT @@gtid_binlog_pos", at=WRITER)
    clusters.gtids.append(gtid)
    expected = [list(range(1, number + 1))]
    until(lambda: rows(clusters.far, [FAR]) == expected, pause=1, why=lambda: str(rows(clusters.far, [FAR])))
    assert takes_writes(clusters.far) == []


def images(clusters):
    return {member_image(lab, node) for lab in (clusters.near, clusters.far) for node in lab.params["nodes"]}


def test_the_upgrade_steps_keep_every_commit_and_the_standby(released, outside):
    near = released.near
    far = released.far
    old_images = images(released)
    with written(near, NEAR, NEAR, at=WRITER, pause=0.1):
        near.swarmbook("init", "--upgrade").expect(0)
        for lab in (far, near):
            lab.book("plan").refused(2, "mariadb_sizing: manual")
            lab.params["mariadb_sizing"] = "manual"
        for lab in (far, near):
            lab.book("plan").expect(0)
            lab.book("run").expect(0)
        assert near.summary()["chapters"][-1]["number"] == "40"
        far.book("run").expect(0)
        far.book("verify").expect(1, "swarmbook explain standby-not-compared")
        for lab in (far, near):
            lab.book("verify", "--deep").expect(0)
        near.book("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", f"{released.kit}.new").expect(0)
    add_row(released)
    assert not old_images & images(released)
    assert "shop" in released.grants and as_root(near, NEAR[0], GRANTS) == released.grants
    for lab in (near, far):
        lab.book("status").expect(0)
        lab.book("plan", "--check").expect(0)


def test_the_schedulers_continue_the_released_archive(released):
    near = released.near
    assert archived(near).scheduled
    assert released.backups <= backup_ids(near)
    near.book("backup", "--maintain", "--verify").expect(0)


def test_monitoring_works_after_the_upgrade(released):
    released.near.book("alerts", "--test").expect(0)
    until(lambda: released.near.book("alerts").code == 0, pause=2, why=lambda: str(released.near.book("alerts")))


@pytest.mark.parametrize("corrections", [False, True])
def test_every_commit_and_the_standby_survive_a_change_of_the_server(released, corrections):
    near = released.near
    old_images = images(released)
    with written(near, NEAR, NEAR, at=WRITER, pause=0.1):
        for lab in (released.far, near):
            lab.params["mariadb_corrections"] = corrections
            lab.book("run").expect(0)
    add_row(released)
    assert not old_images & images(released)
    assert {*modes(near), *modes(released.far)} == {corrections}
    near.book("verify", "--deep").expect(0)
    assert archived(near).scheduled


@pytest.mark.parametrize("row", [1, 4], ids=["before the upgrade", "after the logs of every mode"])
def test_the_released_backup_restores_to_a_point(released, row):
    near = released.near
    near.book("restore", "--only", "app.kept", "--into", f"copy{row}", "--to", released.gtids[row - 1]).expect(0)
    restored = as_root(near, NEAR[0], f"SELECT number FROM copy{row}.kept ORDER BY 1")
    assert list(map(int, restored.split())) == list(range(1, row + 1))


def test_the_released_records_verify_together_with_the_new_ones(released):
    for lab in (released.near, released.far):
        lab.swarmbook("audit", f"runs/{lab.name}").expect(0)


def test_the_released_kit_restores_the_commits_of_both_versions(released, outside, make_lab):
    near = released.near
    archived(near)
    for lab in (released.far, near):
        lab.book("cancel", "--yes").expect(0)
    new = make_lab(NEAR)
    shutil.copy(near.home / "notebooks" / OWN_NOTEBOOK, new.home / "notebooks")
    restore_kit(new, released.kit, outside.folder / "colleague")
    assert ask(new, NEAR[0], "SELECT number FROM kept ORDER BY 1", at=WRITER) == [(1,), (2,), (3,), (4,)]
    assert as_root(new, NEAR[0], GRANTS) == released.grants
