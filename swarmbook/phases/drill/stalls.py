"""Inject faults in which nothing crashes. Each function returns the nodes whose members must stop serving."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.endpoint.switch import switch_writer
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import endpoint_service
from swarmbook.components.workload.connections import member_connectors
from swarmbook.phases.drill.lab import DrillLab, require
from swarmbook.ssh.commands import sh

#: Seconds for which a fault lasts. This exceeds the longest acceptable write pause.
_FAULT_DURATION_S = 25
_FREEZE_DISK = "fsfreeze --freeze @{mount} && sleep @{seconds} && fsfreeze --unfreeze @{mount}"
_SESSION_IDS_QUERY = "SELECT ID FROM information_schema.PROCESSLIST WHERE "


@contextlib.contextmanager
def _temporary_table(lab: DrillLab, rows: int) -> Iterator[None]:
    columns = "(id INT PRIMARY KEY, word CHAR(100)) SELECT seq AS id, REPEAT('x', 100) AS word"
    lab.sql(lab.writer, "DROP TABLE IF EXISTS swarmbook_drill")
    lab.sql(lab.writer, f"CREATE TABLE swarmbook_drill {columns} FROM seq_1_to_{rows}")
    try:
        yield
    finally:
        lab.retry_sql(lab.third, "DROP TABLE swarmbook_drill")


@contextlib.contextmanager
def _require_unchanged_membership(lab: DrillLab) -> Iterator[None]:
    query = "SHOW STATUS LIKE 'wsrep_cluster_conf_id'"
    before = lab.sql(lab.third, query)
    yield
    require("no member was evicted", lab.sql(lab.third, query) == before)


def dump_on_reader(lab: DrillLab) -> list[str]:
    """Run a plain dump on a reader, and delay reading its output, so that the dump keeps its table locks."""
    script = sh(
        "mariadb-dump @{database} | (sleep @{seconds}; tail -n 1)",
        database=lab.book.params.mariadb_database,
        seconds=_FAULT_DURATION_S,
    )
    with _require_unchanged_membership(lab), _temporary_table(lab, 20_000), ThreadPoolExecutor() as pool:
        lab.sql(lab.other, "SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM swarmbook_drill")
        dump = pool.submit(lab.run, lab.other, lab.in_member(lab.other, "sh", "-c", script))
        lab.wait_for_rows(
            lab.other, f"{_SESSION_IDS_QUERY} USER = 'system user' AND STATE LIKE 'Waiting%' AND TIME > 2"
        )
        require("the dump is complete", "Dump completed" in dump.result())
    return []


def hang_agent(lab: DrillLab) -> list[str]:
    """Stop the writer's agent with SIGSTOP."""
    with _require_unchanged_membership(lab):
        lab.freeze_until_replaced([lab.writer], "galera-agent")
    return []


def hang_server(lab: DrillLab) -> list[str]:
    """Stop the writer's server with SIGSTOP."""
    lab.freeze_until_replaced([lab.writer], "mariadbd")
    return [lab.writer]


def hang_proxies(lab: DrillLab) -> list[str]:
    """Stop the writer's HAProxy on every node, so that the application cannot avoid the fault."""
    lab.freeze_until_replaced(lab.book.params.nodes, "haproxy", endpoint_service(lab.book.params, "writer"))
    return []


def block_handover(lab: DrillLab) -> list[str]:
    """Request a switchover while root runs a long UPDATE."""
    with _temporary_table(lab, 1):
        lab.sql_in_background(lab.writer, "UPDATE swarmbook_drill SET word = SLEEP(60)")
        session = int(lab.wait_for_rows(lab.writer, f"{_SESSION_IDS_QUERY} STATE = 'User sleep'"))
        code = None
        try:
            switch_writer(lab.book, lab.other)
        except WorldError as error:
            code = error.code
        lab.sleep(10)
        lab.sql(lab.writer, f"KILL {session}")
        require("the switchover was withdrawn", code is Code.SWITCHOVER_BLOCKED)
    return []


def lock_writer(lab: DrillLab) -> list[str]:
    """Request the global read lock on the writer. It holds up writes even if it is never granted."""
    lab.sql_in_background(lab.writer, f"FLUSH TABLES WITH READ LOCK; DO SLEEP({_FAULT_DURATION_S})")
    lab.wait_for_rows(lab.writer, f"{_SESSION_IDS_QUERY} STATE = 'Waiting for backup lock' AND TIME > 1")
    lab.sleep(_FAULT_DURATION_S)
    return []


def create_view_with_root_definer(lab: DrillLab) -> list[str]:
    """Create a view as the application, with root as its definer."""
    connector = member_connectors(lab.book)[lab.writer]
    with (
        _require_unchanged_membership(lab),
        contextlib.closing(connector),
        contextlib.closing(connector.open()) as session,
    ):
        session.query("CREATE OR REPLACE DEFINER = root@localhost VIEW swarmbook_drill_view AS SELECT 1")
        view = lab.sql(lab.other, "SET wsrep_sync_wait = 15; SHOW CREATE VIEW swarmbook_drill_view")
        session.query("DROP VIEW swarmbook_drill_view")
    require("the view belongs to the application", f"DEFINER=`{lab.book.params.mariadb_user}`" in view)
    return []


def make_writer_inconsistent(lab: DrillLab) -> list[str]:
    """Make the writer inconsistent by updating a row that no other member has.

    The writer then moves its data aside. Check that this data still contains the commit.
    """
    word = f"outvoted-{lab.rng.getrandbits(64):x}"
    search = sh(
        "grep -l @{word} @{folder}/forked-*/*/swarmbook_drill.ibd", word=word, folder=data_folder(lab.book.params)
    )
    with _temporary_table(lab, 1):
        lab.sql(lab.writer, "SET wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO swarmbook_drill VALUES (2, '')")
        lab.sql(lab.writer, f"UPDATE swarmbook_drill SET word = '{word}'")  # noqa: S608 - generated
        file = lab.until(
            "the commit is set aside",
            lambda: (bool(found := lab.output_of(lab.writer, search, read_only=True)), found),
        )
    lab.copies.append((lab.writer, file.splitlines()[0].rsplit("/", 2)[0]))
    return [lab.writer]


def fill_disk(role: str, lab: DrillLab) -> list[str]:
    """Fill the data disk of the ``writer`` or of a ``reader``."""
    node = lab.writer if role == "writer" else lab.other
    lab.fill_disk(node, _FAULT_DURATION_S)
    return [node]


def hang_disk(lab: DrillLab) -> list[str]:
    """Block all writes to the writer's data disk.

    The same script unblocks the disk again, so the fault ends even if the drill is killed.
    """
    lab.run(lab.writer, sh(_FREEZE_DISK, mount=lab.data_disk(lab.writer), seconds=_FAULT_DURATION_S))
    return [lab.writer]


def overload_cpu(lab: DrillLab) -> list[str]:
    """Run four busy loops per core in each member's container, where they compete with the server and the agent."""
    script = sh(
        "for i in $(seq $((4 * $(nproc)))); do timeout @{seconds} sh -c 'while :; do :; done' & done; wait $!; [ $? = 124 ]",
        seconds=2 * _FAULT_DURATION_S,
    )
    with _require_unchanged_membership(lab), ThreadPoolExecutor(len(lab.nodes)) as pool:
        list(pool.map(lambda node: lab.run(node, lab.in_member(node, "sh", "-c", script)), lab.nodes))
    return []
