"""A cluster, a backup and an archive made by release 0.1.0 keep working, and upgrade in place."""

import pytest

from .conftest import until
from .releases import Release
from .test_recovery import MEMBER, NODES, as_root, cluster_uuid, remove_diverged_data, states, wait_until_all_serve
from .writer import SQL

pytestmark = pytest.mark.long

RELEASE = "2463755"
ROWS = "SET wsrep_sync_wait = 1; SELECT GROUP_CONCAT(id ORDER BY id) FROM app.kept"


@pytest.fixture(scope="module")
def released(make_lab, tmp_path_factory):
    """A lab built by an earlier release, and the GTID at which its table held only rows 1 and 2."""
    lab = make_lab(NODES, swarm_managers=3, lab_disk_gb=4, mariadb_port=SQL, wait_timeout=240, mariadb_binlog_days=1)
    book = Release(RELEASE, lab, tmp_path_factory.mktemp("release")).swarmbook
    book("run")
    assert "bash" in lab.machine("r1").sh(f"docker exec {MEMBER} head -n 1 /usr/local/bin/galera-entrypoint")
    as_root(lab, "r1", "CREATE TABLE app.kept (id INT PRIMARY KEY); INSERT INTO app.kept VALUES (1)")
    book("backup")
    gtid = as_root(lab, "r1", "INSERT INTO app.kept VALUES (2); SELECT WSREP_LAST_WRITTEN_GTID()")
    as_root(lab, "r1", "INSERT INTO app.kept VALUES (3)")
    until(lambda: rows(lab) == {"1,2,3"})
    book("archive")
    return lab, gtid


def rows(lab):
    return {as_root(lab, node, ROWS) for node in NODES}


def test_members_that_still_run_the_released_image_are_verified_and_recovered(released):
    lab, _ = released
    lab.book("verify").expect(0)
    for node in NODES:
        lab.machine(node).stop()
    for node in NODES:
        lab.machine(node).start()
    until(lambda: set(states(lab).values()) == {"starting"}, pause=1)
    lab.book("recover").expect(0)
    wait_until_all_serve(lab)
    assert rows(lab) == {"1,2,3"}


def test_a_run_upgrades_the_members_in_place(released):
    lab, _ = released
    before = cluster_uuid(lab, "r1")
    lab.book("run").expect(0)
    for node in NODES:
        assert "python" in lab.machine(node).sh(f"docker exec {MEMBER} head -n 1 /usr/local/bin/galera-entrypoint")
    for node in NODES:
        lab.machine(node).sh(f"docker kill {MEMBER}")
    wait_until_all_serve(lab)
    assert rows(lab) == {"1,2,3"} and cluster_uuid(lab, "r1") == before and not remove_diverged_data(lab)


def test_backups_and_archives_of_an_earlier_release_can_be_restored(released):
    lab, gtid = released
    lab.book("restore", "--yes", "--to", gtid).expect(0)
    assert rows(lab) == {"1,2"}
    lab.book("destroy", "--yes").expect(0)
