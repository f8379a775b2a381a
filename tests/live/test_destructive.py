"""Operations that delete or overwrite data remove only what was requested. The tests share one lab, which shrinks."""

import pytest

from .conftest import until
from .production import repository
from .writer import SQL, ask, written

NODES = ["x1", "x2"]
DISK = "/dev/disk/by-id/lab-second-disk"


@pytest.fixture(scope="module")
def lab(make_lab):
    lab = make_lab(NODES, swarm_managers=1, lab_disk_gb=3, mariadb_port=SQL, backup_keep="1 last")
    lab.params["backup_repository"] = str(lab.home / "backups")
    lab.ensure_built()
    ask(lab, "x1", "CREATE TABLE kept (id INT PRIMARY KEY)")
    ask(lab, "x1", "INSERT INTO kept VALUES (1), (2)")
    return lab


def stored_ids(lab, node):
    return [number for (number,) in ask(lab, node, "SELECT id FROM kept ORDER BY id")]


def backups(lab):
    return [snapshot.id for snapshot in repository(lab).contents().snapshots if snapshot.complete]


def test_a_restore_replaces_the_data_of_every_member_only_after_confirmation(lab):
    lab.book("backup").expect(0)
    ask(lab, "x1", "UPDATE kept SET id = 3 WHERE id = 2")
    lab.book("restore").refused(2, "RESTORE", "--yes")
    assert [stored_ids(lab, node) for node in NODES] == [[1, 3]] * 2
    lab.book("restore", "--yes").expect(0)
    assert [stored_ids(lab, node) for node in NODES] == [[1, 2]] * 2


def test_a_replacement_node_receives_all_rows(lab):
    before = {node: lab.machine(node).inspect()["Id"] for node in NODES}
    stop = "docker service scale galera_x2=0"
    lab.book("replace", "x2", "--yes").refused(3, stop, "swarmbook explain members-not-synced")
    lab.machine("x1").sh(stop)
    until(lambda: ask(lab, "x1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "1")
    lab.book("replace", "x2").expect(2, "CANCEL")
    assert lab.machine("x2").inspect()["Id"] == before["x2"]
    with written(lab, NODES, ["x1"], pause=0.05):
        lab.book("replace", "x2", "--yes").expect(0)
    assert [lab.machine(node).inspect()["Id"] == before[node] for node in NODES] == [True, False]
    assert stored_ids(lab, "x2") == [1, 2]


def test_removing_a_node_deletes_its_disk_and_keeps_every_commit(lab):
    lab.book("scale", nodes=["x1"]).expect(2, "CANCEL")
    assert lab.machine("x2").exists
    with written(lab, ["x1"], ["x1"], pause=0.05):
        lab.book("scale", "--yes", nodes=["x1"]).expect(0)
    lab.params["nodes"] = ["x1"]
    assert [name for name in lab.leftovers() if "-x2" in name] == []
    assert ask(lab, "x1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "1"
    assert stored_ids(lab, "x1") == [1, 2]


def test_a_converted_table_keeps_its_rows(lab):
    engine = "SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_NAME = 'old'"
    ask(lab, "x1", "EXECUTE IMMEDIATE 'CREATE TABLE old (id INT PRIMARY KEY, v TEXT) ENGINE=MyISAM'")
    ask(lab, "x1", "INSERT INTO old VALUES (1, 'one'), (2, 'two')")
    assert ask(lab, "x1", engine) == [("MyISAM",)]
    lab.book("run", "--only", "07", mariadb_convert_tables=True).expect(0)
    assert ask(lab, "x1", engine) == [("InnoDB",)]
    assert ask(lab, "x1", "SELECT * FROM old ORDER BY id") == [(1, "one"), (2, "two")]


def test_an_import_and_a_dropped_column_need_confirmation(lab):
    (lab.home / "dump.sql").write_text("CREATE TABLE old (id INT PRIMARY KEY, v TEXT); INSERT INTO old VALUES (3, '');")
    for command, rows in (
        (["migrate", "--dump", "dump.sql"], [(3, "")]),
        (["alter", "ALTER TABLE old DROP v"], [(3,)]),
    ):
        before = ask(lab, "x1", "SELECT * FROM old")
        lab.book(*command).expect(2, "DESTROY")
        assert ask(lab, "x1", "SELECT * FROM old") == before
        lab.book(*command, "--yes").expect(0)
        assert ask(lab, "x1", "SELECT * FROM old") == rows
    assert stored_ids(lab, "x1") == [1, 2]


def test_retention_deletes_only_the_oldest_backup(lab):
    before = backups(lab)
    lab.book("backup").expect(0)
    after = backups(lab)
    assert len(before) == len(after) == 1 and before != after


def test_prune_keeps_the_users_images_and_tags(lab):
    # A node's engine takes the place of the control host's, whose images the other tests need.
    machine = lab.machine("x1")
    listing = "docker images --filter label=swarmbook.image --format '{{.Repository}}:{{.Tag}}' | sort"
    built = machine.sh(listing).split()
    machine.sh(f"docker tag {built[0]} mine:tagged && docker commit $(docker create {built[-1]} true) mine:derived")
    assert machine.sh(listing).split() == [*built, "mine:derived", "mine:tagged"]
    socket = f"unix:///proc/{machine.inspect()['State']['Pid']}/root/run/docker.sock"
    done = lab.swarmbook("prune", "--json", env={"DOCKER_HOST": socket}).expect(0)
    assert done.json == {"removed": built, "engine_stopped": False}
    assert [name for name in machine.sh(listing).split() if "<none>" not in name] == ["mine:derived", "mine:tagged"]


def test_undo_storage_wipes_the_disk_only_after_confirmation(lab):
    machine = lab.machine("x1")
    lab.book("destroy", undo_storage=True).expect(2, "DESTROY")
    assert stored_ids(lab, "x1") == [1, 2]
    lab.book("destroy", "--yes", undo_storage=True).expect(0)
    assert machine.try_sh(f"blkid -p $(readlink -f {DISK})") == (2, "")
    assert "/var/lib/docker" not in machine.sh("cat /etc/fstab; findmnt -rno TARGET").split()
