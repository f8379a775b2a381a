"""Operations that delete or overwrite data remove only what was requested.

The tests share one lab, which shrinks. The first tests use it for the queries and ``swarmbook sql``, to save a build.
"""

import sys

import pexpect
import pytest

from swarmbook import consul, galera, open_book, provision, swarm

from .conftest import BOUND_S, program, until
from .production import repository
from .test_library import readme_block
from .writer import SQL, ask, create_unreplicated, written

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


def test_the_record_of_a_build_shows_the_state(lab):
    pages = {path.name[:2]: path.read_text() for path in lab.runs[0].glob("0*.html")}
    for number in ("01", "02", "03", "04", "05", "07", "08"):
        assert 'data-c="node">x2<' in pages[number], number
    assert not any("No result:" in page for page in pages.values())


def test_the_queries_describe_the_cluster(lab, monkeypatch):
    monkeypatch.setenv("SWARMBOOK_HOME", str(lab.home))
    with open_book(lab.home / lab.file()) as book:
        assert provision.inventory(book).state.tolist() == ["up", "up"]
        assert provision.disks(book).size_mb.tolist() == [3072, 3072]
        assert swarm.nodes(book).role.tolist() == ["manager", "worker"]
        assert (
            swarm.services(book).service.tolist()
            == lab.machine("x1").sh("docker service ls --format {{.Name}}").split()
        )
        assert consul.members(book).role.tolist() == ["server", "client"]
        until(lambda: consul.services(book).query("service == 'galera'").health.tolist() == ["passing"] * 2)
        assert galera.status(book).cluster_size.tolist() == [2, 2]
        assert consul.leader(book) == galera.writer(book) == "x1"
        assert book.sql("SELECT %s AS id UNION ALL SELECT NULL", [2**53 + 1]).id.tolist() == [2**53 + 1, None]
    lab.call([sys.executable, "-c", readme_block("python")]).expect(0, "galera-x2  Synced")


def test_sql_prints_rows_and_stops_at_the_first_error(lab):
    identity = "SELECT CURRENT_USER() AS user, @@wsrep_node_name AS member"
    assert lab.book("sql", identity).expect(0).out == "user\tmember\napp@%\tgalera-x1\n"
    as_root = lab.book("sql", "--root", "--member", "x2", "--json", identity)
    assert as_root.json == [{"user": "root@localhost", "member": "galera-x2"}]
    assert lab.book("sql", "--member", "x2", "--json", "SELECT @@wsrep_dirty_reads AS dirty").json == [{"dirty": 0}]
    values = "SELECT 1 AS a, NULL AS b, 1.10 AS c, x'00ff' AS d, '100% 🐬' AS e;\n"
    rows = lab.swarmbook("sql", lab.file(), "--json", input=values).expect(0).json
    assert rows == [{"a": 1, "b": None, "c": "1.10", "d": "0x00FF", "e": "100% 🐬"}]
    for options in ([], ["--json"]):
        script = "SELECT 1;\nSELECT * FROM missing;\nDELETE FROM kept;\n"
        lab.swarmbook("sql", lab.file(), *options, input=script).expect(1, "1146")
    assert stored_ids(lab, "x1") == [1, 2]


@pytest.mark.filterwarnings("ignore:.*forkpty:DeprecationWarning")
def test_sql_opens_a_prompt_without_a_password_on_a_command_line(lab):
    command, *arguments = [*program("swarmbook"), "sql", lab.file()]
    with pexpect.spawn(command, arguments, cwd=lab.home, env=lab.env, timeout=BOUND_S) as prompt:
        prompt.expect_exact("app@x1 [app]> ")
        assert lab.secret("galera-password") not in lab.machine("x1").try_sh("cat /proc/[0-9]*/cmdline")[1]
        prompt.sendline("SELECT SUM(id) * 1111 FROM kept;")
        prompt.expect_exact("3333")
        prompt.expect_exact("app@x1 [app]> ")
        prompt.sendline("quit")
        prompt.expect(pexpect.EOF)
    assert prompt.exitstatus == 0


def test_a_restore_replaces_the_data_of_every_member_only_after_confirmation(lab):
    lab.book("backup").expect(0)
    ask(lab, "x1", "UPDATE kept SET id = 3 WHERE id = 2")
    lab.book("restore", "--snapshot", "latest").refused(2, "RESTORE", "--yes")
    assert [stored_ids(lab, node) for node in NODES] == [[1, 3]] * 2
    lab.book("restore", "--yes", "--snapshot", "latest").expect(0)
    assert [stored_ids(lab, node) for node in NODES] == [[1, 2]] * 2


def test_a_replacement_node_receives_all_rows(lab):
    before = {node: lab.machine(node).inspect()["Id"] for node in NODES}
    stop = "docker service scale galera_x2=0"
    lab.book("replace", "x2", "--yes").refused(3, stop, "swarmbook explain members-not-synced")
    lab.machine("x1").sh(stop)
    until(lambda: ask(lab, "x1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "1")
    lab.book("replace", "x2").expect(2, "CANCEL")
    assert lab.machine("x2").inspect()["Id"] == before["x2"]
    with written(lab, NODES, ["x1"], pause=0.25):
        lab.book("replace", "x2", "--yes").expect(0)
    assert [lab.machine(node).inspect()["Id"] == before[node] for node in NODES] == [True, False]
    assert stored_ids(lab, "x2") == [1, 2]


def test_removing_a_node_deletes_its_disk_and_keeps_every_commit(lab):
    lab.book("scale", nodes=["x1"]).expect(2, "CANCEL")
    assert lab.machine("x2").exists
    with written(lab, ["x1"], ["x1"], pause=0.25):
        lab.book("scale", "--yes", nodes=["x1"]).expect(0)
    lab.params["nodes"] = ["x1"]
    assert [name for name in lab.leftovers() if "-x2" in name] == []
    assert ask(lab, "x1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "1"
    assert stored_ids(lab, "x1") == [1, 2]


def test_a_converted_table_keeps_its_rows(lab):
    engine = "SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_NAME = 'old'"
    create_unreplicated(lab, "old", "(id INT PRIMARY KEY, v TEXT) ENGINE=MyISAM")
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
