"""A commit is lost through an eviction, and `swarmbook set-aside` finds its row. The tests run in order."""

import signal

import pytest

from swarmbook.base.codes import Code
from swarmbook.phases.set_aside.listing import COPY_FOLDER
from swarmbook.phases.set_aside.rows import CLUSTER_ROWS_FILE, DIRECTORY_ROWS_FILE
from swarmbook.phases.set_aside.transactions import LACKING_FILE

from .conftest import until
from .pages import commands_of
from .set_aside import compare, directories, latest_files
from .test_endpoint import NODES, WRITER, container, writer
from .test_stalls import FOLDER, ONLY_HERE, app, rejoining, root

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
#: A worker, so that it can be stopped, replaced and removed.
EVICTED = NODES[-1]
LOST = "only-copy-4711"
LOST_ROW = f"INSERT INTO `app`.`child` (`id`, `parent`, `note`) VALUES (1, 9, '{LOST}');"
KEPT_ROW = "INSERT INTO `app`.`child` (`id`, `parent`, `note`) VALUES (1, 1, 'old');"
PASSWORD = "in-a-statement-4712"
TEMPORARY_SERVER = "docker ps -aqf name=swarmbook-set-aside"


def build(make_lab, **params):
    lab = make_lab(
        NODES,
        lab_disk_gb=8,
        swarm_managers=1,
        with_endpoint=True,
        endpoint_writer_port=WRITER,
        mariadb_port=3306,
        **params,
    )
    lab.ensure_built()
    if writer(lab) != EVICTED:
        lab.book("switch-writer", EVICTED).expect(0)
    return lab


@pytest.fixture(scope="module")
def lab(make_lab):
    made = build(make_lab, mariadb_corrections=False)
    yield made
    made.close()


@pytest.fixture(scope="module")
def directory(lab):
    """Lose a commit as tests/reproductions/versioned_replace_skips_foreign_key.sql does, and return NODE/NAME."""
    assert directories(lab) == []
    app(lab, "CREATE TABLE parent (id INT PRIMARY KEY)")
    app(
        lab,
        "CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id), note TEXT) WITH SYSTEM VERSIONING",
    )
    app(lab, "INSERT INTO parent VALUES (1)")
    app(lab, "INSERT INTO child VALUES (1, 1, 'old')")
    # The stock server's wsrep_mode refuses to log a statement that is not replicated.
    local = f"SET wsrep_on = OFF; CREATE USER unreplicated IDENTIFIED BY '{PASSWORD}'"
    root(lab, EVICTED, f"SET @mode = @@wsrep_mode; SET GLOBAL wsrep_mode = ''; {local}; SET GLOBAL wsrep_mode = @mode")
    with rejoining(lab, EVICTED):
        app(lab, f"REPLACE INTO child VALUES (1, 9, '{LOST}')")
    app(lab, "INSERT INTO parent VALUES (2)")
    (found,) = directories(lab)
    return found


def path_of(directory):
    return f"{FOLDER}/{directory.partition('/')[2]}"


def checksums(lab, directory):
    return lab.machine(EVICTED).sh(f"find {path_of(directory)} -type f -exec cksum {{}} + | sort")


def assert_nothing_is_left(lab):
    assert lab.machine(EVICTED).sh(f"{TEMPORARY_SERVER}; find {FOLDER} -maxdepth 1 -name {COPY_FOLDER}") == ""


def test_the_acknowledged_commit_is_on_no_member(lab, directory):
    assert directory.startswith(f"{EVICTED}/")
    for node in NODES:
        assert root(lab, node, "SET wsrep_sync_wait = 1; SELECT note FROM child FOR SYSTEM_TIME ALL") == "old"
    lab.book("verify").refused(1, Code.DIVERGED_DATA.value)


def test_status_and_the_command_list_the_directory(lab, directory):
    lab.book("status").expect(0, directory, "swarmbook set-aside")
    lab.book("set-aside").expect(0, directory)
    assert lab.machine(EVICTED).sh(f"cat {path_of(directory)}/set-aside-cause") == "eviction"


def test_the_transaction_and_its_row_are_found_with_binary_logs(lab, directory):
    before = checksums(lab, directory)
    files = compare(lab, directory)
    assert f"@3='{LOST}'" in files[LACKING_FILE]
    assert files[LACKING_FILE].count("\tGTID ") == 1, files[LACKING_FILE]
    assert files[DIRECTORY_ROWS_FILE].splitlines()[1:] == [LOST_ROW]
    assert KEPT_ROW in files[CLUSTER_ROWS_FILE]
    assert app(lab, "SELECT note FROM child") == [("old",)]
    assert checksums(lab, directory) == before
    assert_nothing_is_left(lab)

    assert PASSWORD in "".join(files.values())
    for file in filter(lambda path: path.is_file(), lab.runs[-1].rglob("*")):
        assert LOST.encode() not in file.read_bytes() and PASSWORD.encode() not in file.read_bytes(), file


def test_the_commands_that_delete_a_node_name_the_directory(lab, directory):
    path = path_of(directory)
    lab.book("replace", EVICTED).expect(2, path, "CANCEL")
    lab.book("scale", nodes=NODES[:-1]).expect(2, path, "CANCEL")
    lab.book("destroy").expect(2, path, "DESTROY")
    lab.book("cancel").expect(2, path, "CANCEL")
    assert path not in lab.book("replace", NODES[1]).expect(2, "CANCEL").output
    assert directories(lab) == [directory]


def test_a_killed_comparison_can_be_repeated(lab, directory):
    run = lab.start("set-aside", "--compare", directory)
    run.until(lambda: lab.machine(EVICTED).try_sh(f"test -d {FOLDER}/{COPY_FOLDER}")[0] == 0)
    run.send(signal.SIGKILL)
    until(lambda: not lab.kernels())
    assert LOST_ROW in compare(lab, directory)[DIRECTORY_ROWS_FILE]
    assert_nothing_is_left(lab)


def test_the_row_is_found_without_binary_logs_while_the_nodes_member_is_down(lab, directory):
    """The stock server always writes binary logs, so they are removed."""
    lab.machine(EVICTED).sh(f"rm {path_of(directory)}/binlog.*")
    manager = lab.machine(NODES[0])
    manager.sh(f"docker service scale -d galera_{EVICTED}=0")
    try:
        until(lambda: not container(lab, EVICTED))
        files = compare(lab, directory)
    finally:
        manager.sh(f"docker service scale -d galera_{EVICTED}=1")
    assert set(files) == {DIRECTORY_ROWS_FILE, CLUSTER_ROWS_FILE}
    assert files[DIRECTORY_ROWS_FILE].splitlines()[1:] == [LOST_ROW]
    writer(lab)


def test_a_node_that_is_off_is_named_and_not_taken_for_empty(lab, directory):
    machine = lab.machine(EVICTED)
    machine.stop()
    try:
        lab.book("set-aside").expect(0, EVICTED, "not tested")
        lab.book("set-aside", "--compare", directory).expect(3)
        lab.book("set-aside", "--delete", directory, "--yes").expect(3)
        assert lab.book("status", "--json").expect(3).json[-1]["set_aside"] is None
        assert EVICTED in lab.book("replace", EVICTED).expect(2, "CANCEL").err.partition("warning:")[2]
    finally:
        machine.start()
    lab.book("run", "--only", "01").expect(0)
    writer(lab)


def test_the_directory_is_deleted_only_after_destroy(lab, directory):
    lab.book("set-aside", "--delete", f"{EVICTED}/data", "--yes").expect(2)
    lab.book("set-aside", "--delete", directory).expect(2, path_of(directory), "DESTROY")
    assert directories(lab) == [directory]
    lab.book("set-aside", "--delete", directory, "--yes").expect(0)
    assert directories(lab) == []
    lab.book("verify").expect(0)


def test_a_damaged_redo_log_is_reported_and_the_manual_reads_the_tables(lab, directory):
    machine = lab.machine(EVICTED)
    app(lab, "CREATE TABLE kept (id INT PRIMARY KEY, v TEXT) SELECT 1 id, 'before the damage' v")
    # The manual's server ignores the redo log, so the table must have been written to its own file.
    root(lab, EVICTED, "SET wsrep_sync_wait = 1; SELECT 1 FROM kept; SET GLOBAL innodb_max_dirty_pages_pct = 0")
    dirty_pages = "SHOW STATUS LIKE 'Innodb_buffer_pool_pages_dirty'"
    until(lambda: root(lab, EVICTED, dirty_pages).split()[-1] == "0")
    with rejoining(lab, EVICTED):
        damage = f"dd if=/dev/urandom of={FOLDER}/data/ib_logfile0 bs=4096 count=1 conv=notrunc"
        machine.sh(f"{damage} && docker kill {container(lab, EVICTED)}")
    (damaged,) = directories(lab)
    assert machine.sh(f"cat {path_of(damaged)}/set-aside-cause") == "unreadable"
    lab.book("set-aside", "--compare", damaged).refused(1, "swarmbook explain set-aside-not-compared")
    assert DIRECTORY_ROWS_FILE not in latest_files(lab)
    assert_nothing_is_left(lab)

    names = {"sw3": EVICTED, "forked-20261226T102000Z": damaged.partition("/")[2]}
    commands = commands_of("divergence.md", "Read a directory with a damaged redo log", names)
    machine.sh("\n".join(["set -ex; cd /root", *commands]))
    assert "before the damage" in machine.sh("cat /root/forked.sql")


def test_the_row_is_found_in_a_cluster_that_never_had_binary_logs(lab, make_lab):
    """The corrections prevent the stock server's fault, so root makes the writer inconsistent."""
    lab.close()
    corrected = build(make_lab)
    app(corrected, "CREATE TABLE child (id INT PRIMARY KEY, parent INT, note TEXT)")
    root(corrected, EVICTED, f"{ONLY_HERE} INSERT INTO child VALUES (1, 1, 'old')")
    with rejoining(corrected, EVICTED):
        app(corrected, f"UPDATE child SET parent = 9, note = '{LOST}'")
    assert app(corrected, "SELECT * FROM child") == []
    (directory,) = directories(corrected)
    assert corrected.machine(EVICTED).sh(f"find {path_of(directory)} -name 'binlog.*'") == ""
    files = compare(corrected, directory)
    assert set(files) == {DIRECTORY_ROWS_FILE}
    assert files[DIRECTORY_ROWS_FILE].splitlines()[1:] == [LOST_ROW]
    corrected.book("destroy", "--yes").expect(0, path_of(directory))
