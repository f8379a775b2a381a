"""A standby takes over from its source, on two small clusters. test_standby.py has the longer cases."""

import contextlib
import re

import pytest

from swarmbook.components.galera.data import data_folder
from swarmbook.model.gtids import highest_seqno
from swarmbook.params import Params

from .conftest import BOUND_S, until
from .interruptions import interrupt_and_finish, planned_points
from .pages import commands_of, type_commands
from .test_standby import LabPair, rows, takes_writes, write
from .writer import SQL, ask

pytestmark = pytest.mark.long


@contextlib.contextmanager
def replicating_pair(make_lab, nodes):
    """Yield a source on these nodes and its standby, with row 1 in the table `kept`."""
    common = {
        "swarm_managers": 1,
        "lab_disk_gb": 4,
        "mariadb_port": SQL,
        "mariadb_binlog_days": 1,
        "with_endpoint": True,
    }
    source = make_lab(nodes, **common)
    standby = make_lab(
        ["s1"],
        beside=source,
        **common,
        standby_of=source.file(),
        backup_repository=f"backups/{source.name}",
        backup_password=f"file:{source.folder}/secrets/backup-password",
        mariadb_password=f"file:{source.folder}/secrets/galera-password",
    )
    with contextlib.closing(source), contextlib.closing(standby):
        both = LabPair(source, standby)
        both.ensure_built()
        write(source, "CREATE TABLE kept (number INT PRIMARY KEY)", "INSERT INTO kept VALUES (1)")
        standby.book("restore", "--of", source.name, "--yes").expect(0)
        output = standby.book("standby").expect(0, "replication lag").out
        assert re.search("Promote the standby.*skipped", output), output
        until(lambda: rows(standby, ["s1"]) == [[1]])
        yield both


@pytest.fixture
def both(make_lab, request):
    with replicating_pair(make_lab, getattr(request, "param", ["o1"])) as pair:
        yield pair


@pytest.fixture(scope="module")
def shared(make_lab):
    """A pair for the file's last two tests. The first of them leaves it as it was built."""
    with replicating_pair(make_lab, ["o1"]) as pair:
        yield pair


def run_as_root(lab, node, sql, docker_options=""):
    """Run statements in a member's container. Root can write even on a standby."""
    member = f"$(docker ps -q --filter label=com.docker.swarm.service.name=galera_{node})"
    lab.machine(node).sh(f"docker exec {docker_options} {member} mariadb --delimiter=// app -e '{sql}'")


@contextlib.contextmanager
def counting(lab):
    """Update a row of the table `counter` without a pause."""
    write(lab, "CREATE TABLE IF NOT EXISTS counter (id INT PRIMARY KEY, n INT)", "REPLACE INTO counter VALUES (1, 0)")
    node = takes_writes(lab)[0]
    loop = "BEGIN NOT ATOMIC WHILE EXISTS (SELECT 1 FROM counter WHERE id = 1) DO UPDATE counter SET n = n + 1; DO SLEEP(0.01); END WHILE; END//"
    run_as_root(lab, node, loop, "--detach")
    until(lambda: ask(lab, node, "SELECT n FROM counter")[0][0] > 0)
    yield
    before = ask(lab, node, "SELECT n FROM counter")
    until(lambda: ask(lab, node, "SELECT n FROM counter") != before, why="the writes have stopped")
    write(lab, "DELETE FROM counter")


def test_a_takeover_keeps_every_commit_and_leaves_one_writer(both):
    source = both.first
    standby = both.second
    standby.book("standby", "--take-over", "lost", "--yes").refused(3, "swarmbook explain standby-lags")
    assert (takes_writes(source), takes_writes(standby)) == (["o1"], [])

    source.book("alter", "CREATE INDEX online ON kept (number)", "--max-pause", "0").expect(0, "online index")
    write(source, "INSERT INTO kept VALUES (2)")
    until(lambda: rows(standby, ["s1"]) == [[1, 2]])
    run_as_root(standby, "s1", "DELETE FROM app.kept WHERE number = 2")
    with counting(source):
        refusal = standby.book("standby", "--take-over", "switch", "--yes").refused(1, "table app.kept differs")
    assert "app.counter" not in refusal.output
    run_as_root(standby, "s1", "INSERT INTO app.kept VALUES (2)")
    standby.book("standby", "--take-over", "switch", "--yes").expect(0)
    assert (takes_writes(source), takes_writes(standby)) == ([], ["s1"])
    write(standby, "INSERT INTO kept SELECT MAX(number) + 1 FROM kept FORCE INDEX (online)")
    assert (rows(source, ["o1"]), rows(standby, ["s1"])) == ([[1, 2]], [[1, 2, 3]])


def test_a_lost_source_does_not_stay_a_second_writer(both):
    source = both.first
    standby = both.second
    source.machine("o1").stop()
    standby.book("standby", "--take-over", "lost", "--yes").expect(0, "equal at")
    source.machine("o1").start()
    write(source, "INSERT INTO kept VALUES (99)")
    until(lambda: "accepts writes" in source.book("status").output, pause=2)
    for lab in (source, standby):
        lab.book("status").expect(1, "To make it read-only: swarmbook run", source.file())
        lab.book("verify").refused(1, source.file(), "swarmbook explain second-writer")

    source.book("recover").expect(0)
    assert (takes_writes(source), rows(source, ["o1"])) == ([], [[1, 99]])
    source.book("backup").expect(0)
    source.book("plan", "--check").expect(0)
    standby.book("status").expect(0)
    # The source has a commit that the new writer lacks, so it must not replicate without a restore.
    source.params["standby_of"] = standby.file()
    source.book("standby").refused(3, "swarmbook explain standby-not-seeded")
    assert takes_writes(source) == []

    standby.machine("s1").stop()
    source.book("standby", "--take-over", "lost", "--yes").expect(0)
    source.book("run").expect(0)
    standby.book("run").expect(0)
    assert (takes_writes(source), takes_writes(standby)) == (["o1"], [])


def test_the_advice_finishes_a_killed_takeover_and_a_killed_start(both):
    source = both.first
    standby = both.second
    write(source, "INSERT INTO kept VALUES (2)")
    points = planned_points(standby, "standby", {"takeover": "switch"})
    interrupt_and_finish(standby, ["standby", "--take-over", "switch"], points, "switch")
    assert (takes_writes(source), takes_writes(standby)) == ([], ["s1"])

    write(standby, "INSERT INTO kept VALUES (3)")
    source.params["standby_of"] = standby.file()
    interrupt_and_finish(source, ["standby"], planned_points(source, "standby", {}), "start")
    until(lambda: rows(source, ["o1"]) == [[1, 2, 3]])
    assert (takes_writes(source), takes_writes(standby)) == ([], ["s1"])
    for lab in (source, standby):
        lab.book("verify").expect(0)


def last_snapshot(lab):
    """Return the backup ID in the checks of the last run."""
    notebook = (lab.runs[-1] / "26_backup.ipynb").read_text()
    (snapshot,) = set(re.findall(f"([0-9a-f]{{8}}) of {lab.name}/galera, ", notebook))
    return snapshot


def own_number(lab):
    """Return the number of the last transaction in the cluster's own GTID domain."""
    node = lab.params["nodes"][0]
    ((domain, gtids),) = ask(lab, node, "SELECT @@wsrep_gtid_domain_id, @@gtid_binlog_pos")
    return highest_seqno(gtids, domain)


@pytest.mark.timeout(2400)
@pytest.mark.parametrize("both", [["o1", "o2"]], indirect=True, ids=["two members"])
def test_the_manual_makes_a_lost_source_the_standby(both):
    near = both.first
    far = both.second
    write(near, "BEGIN NOT ATOMIC FOR i IN 1..500 DO UPDATE kept SET number = -number; END FOR; END")
    number_before_the_loss = own_number(near)
    write(near, "CREATE TABLE arrived (id INT PRIMARY KEY)")
    until(lambda: ask(far, "s1", "SHOW TABLES LIKE 'arrived'"), pause=1)
    for node in near.params["nodes"]:
        near.machine(node).stop()
    far.book("standby", "--take-over", "lost", "--yes").expect(0)
    write(far, "INSERT INTO kept VALUES (2)")
    for node in near.params["nodes"]:
        near.machine(node).start()
    # A worker's engine that finds the manager's gossip port closed retries after 60 s. Names follow up to 30 s later.
    write(near, "INSERT INTO kept VALUES (99)", timeout=BOUND_S)

    names = {
        "params/near.yaml": near.file(),
        "params/far.yaml": far.file(),
        "--of near": f"--of {near.name}",
        "--of far": f"--of {far.name}",
        "# asks for RESTORE": "--yes",
    }
    backup, *repair = commands_of("standby.md", "Make a lost source the standby", names)
    type_commands(near, [backup])
    assert takes_writes(near) == []
    snapshot = last_snapshot(near)
    repair = [block.replace("--snapshot ID", f"--snapshot {snapshot}") for block in repair]
    near.params["standby_of"] = far.file()
    near.file()
    type_commands(near, repair)
    write(far, "INSERT INTO kept VALUES (3)")
    until(lambda: rows(near, ["o1"]) == [[1, 2, 3]], timeout=60, pause=1)
    assert takes_writes(near) == []
    assert "99" in far.book("sql", "--root", "SELECT number FROM rescue.kept").expect(0).out

    assert own_number(near) > number_before_the_loss
    near.book("backup").expect(0)
    names["--take-over switch"] = "--take-over switch --yes"
    # The applications write as soon as they have the new address.
    write_a_row = f"swarmbook sql {near.file()} 'INSERT INTO kept VALUES (4)'"
    (block,) = commands_of("standby.md", "Switch back", names)
    type_commands(near, [block.replace("switch --yes", f"switch --yes; {write_a_row}")])
    write(near, "INSERT INTO kept VALUES (5)")
    until(lambda: rows(far, ["s1"])[0][-1] == 5, timeout=60, pause=1)
    assert rows(far, ["s1"]) == [[1, 2, 3, 4, 5]]


@pytest.mark.timeout(2400)
def test_neither_events_nor_old_gtids_keep_a_standby_from_being_an_exact_copy(both):
    source = both.first
    standby = both.second

    def copy_the_source():
        source.book("backup").expect(0)
        standby.book("restore", "--of", source.name, "--yes").expect(0)

    write(
        source,
        "CREATE TABLE ticks (id SERIAL)",
        "CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT ticks VALUES ()",
    )
    copy_the_source()
    copied = ask(standby, "s1", "SELECT COUNT(*) FROM ticks")
    until(lambda: ask(standby, "s1", "SELECT COUNT(*) FROM ticks") != copied, pause=1)
    standby.params["mariadb_settings"] = {"event_scheduler": "OFF"}
    standby.book("run", "--only", "07").expect(0)
    assert ask(standby, "s1", "SHOW GLOBAL STATUS LIKE 'Executed_events'")[0][1] == "0", "the member has restarted"
    standby.book("standby").refused(3, "app.ticks", "swarmbook explain standby-not-seeded")
    assert takes_writes(standby) == ["s1"]

    copy_the_source()
    write(source, "INSERT INTO kept VALUES (2)")
    standby.book("standby").expect(0)
    write(source, "DROP EVENT tick", "INSERT INTO kept VALUES (3)")
    until(lambda: rows(standby, ["s1"]) == [[1, 2, 3]], timeout=60, pause=1)
    assert ask(standby, "s1", "SELECT * FROM ticks") == ask(source, "o1", "SELECT * FROM ticks")

    # A standby that release 0.3.0 restored can have lower numbers than its source remembers.
    ((domain,),) = ask(standby, "s1", "SELECT @@wsrep_gtid_domain_id")
    source.book("sql", "--root", f"SET GLOBAL gtid_slave_pos = '{domain}-{domain}-500000'").expect(0)
    assert own_number(standby) < 500_000
    standby.book("standby", "--take-over", "switch", "--yes").expect(0)
    write(standby, "INSERT INTO kept VALUES (4)")
    source.book("standby", standby_of=standby.file()).expect(0)
    write(standby, "INSERT INTO kept VALUES (5)")
    until(lambda: rows(source, ["o1"]) == [[1, 2, 3, 4, 5]], timeout=60, pause=1)


def test_no_restore_leaves_a_replica_position_ahead_of_the_clusters_own_gtids(make_lab, request):
    lab = make_lab(["o1"], swarm_managers=1, lab_disk_gb=4, mariadb_port=SQL, mariadb_binlog_days=1)
    request.addfinalizer(lab.close)
    lab.ensure_built()
    ((domain,),) = ask(lab, "o1", "SELECT @@wsrep_gtid_domain_id")

    def set_replica_position(number):
        row = f"{domain}, {number}, {domain}, {number}"
        lab.book("sql", "--root", f"INSERT INTO mysql.gtid_slave_pos VALUES ({row})").expect(0)
        assert own_number(lab) < number

    set_replica_position(5000)
    lab.book("backup").expect(0)
    lab.book("restore", "--yes", "--snapshot", "latest").expect(0)
    assert own_number(lab) > 5000

    # A run that is killed after the member has started leaves the restore's marker.
    set_replica_position(900_000)
    folder = data_folder(Params(**lab.params))
    lab.machine("o1").sh(f"mv {folder}/restored.used {folder}/restored")
    lab.book("run", "--only", "07").expect(0)
    assert own_number(lab) > 900_000

    lab.book("restore", "--yes", "--snapshot", "latest", mariadb_binlog_days=0).expect(0)
    lab.book("run", "--only", "07").expect(0)
    write(lab, "CREATE TABLE later (id INT PRIMARY KEY)")
    ((position,),) = ask(lab, "o1", "SELECT @@gtid_slave_pos")
    assert highest_seqno(position, domain) < own_number(lab)


def test_a_standby_that_lacks_a_row_is_reported_and_cannot_be_switched_to(shared):
    source = shared.first
    standby = shared.second
    assert "equal at" in standby.book("status").expect(0).out
    run_as_root(standby, "s1", "DELETE FROM app.kept; CREATE TABLE app.extra (id INT PRIMARY KEY)")
    assert rows(standby, ["s1"]) == [[]]
    with counting(source):
        output = standby.book("verify", "--deep").refused(1, "swarmbook explain standby-differs").output
        standby.book("standby", "--take-over", "switch", "--yes").refused(1, "rows: table app.kept differs")
    assert "definition: table app.extra is extra" in output and "app.counter" not in output
    assert f"--of {source.name}" in output
    assert (takes_writes(source), takes_writes(standby)) == (["o1"], [])
    status = standby.book("status").expect(1, "table app.kept differs")
    assert "Unfinished" not in status.output

    type_commands(
        source,
        [
            f"{command} --yes" if "restore" in command else command
            for command in shared.commands("Seed the standby again")
        ],
    )
    standby.book("verify").expect(0)
    assert rows(standby, ["s1"]) == [[1]]


def test_the_source_stays_the_writer_after_a_drill(shared):
    source = shared.first
    standby = shared.second

    def drill():
        source.machine("o1").stop()
        standby.book("standby", "--take-over", "lost", "--yes").expect(0)
        source.machine("o1").start()
        write(source, "INSERT INTO kept SELECT MAX(number) + 1 FROM kept")

    drill()
    source.book("backup").expect(0)
    standby.book("restore", "--of", source.name, "--yes").expect(0)
    standby.book("standby").expect(0)
    source.book("run").expect(0)
    assert (takes_writes(source), takes_writes(standby), rows(standby, ["s1"])) == (["o1"], [], [[1, 2]])

    drill()
    source.book("run").expect(0)
    assert takes_writes(source) == []
    standby.book("cancel", "--yes").expect(0)
    source.book("standby", "--take-over", "lost", "--yes", standby_of=standby.file()).expect(0)
    source.book("run").expect(0)
    assert (takes_writes(source), rows(source, ["o1"])) == (["o1"], [[1, 2, 3]])
