"""Log in at the endpoint, run the workload, and check its commits."""

from swarmbook.book.book import Book
from swarmbook.book.display import LivePicture, show_picture
from swarmbook.book.step import look
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.galera.members import ROLES, consul_name, endpoint_name
from swarmbook.components.workload.connections import consul_connectors, has_consul_route, role_connectors
from swarmbook.components.workload.folder import last_run_folder, workload_lock
from swarmbook.components.workload.run import (
    draw_workload,
    drop_tables,
    figures_table,
    run_workload,
    verify_journals,
    with_retries,
)
from swarmbook.model.checks import Check, CheckTable, Table, equal
from swarmbook.model.transcript import emphasized, folded
from swarmbook.render.widgets import is_interactive_kernel
from swarmbook.workload.session import Connector, Session

_LIVE_CHART_RANGE_S = 60.0


@look()
def reach(book: Book) -> CheckTable:
    """Log in at the endpoint as an application would, through every node and by both names.

    Raises:
        OutOfOrder: There is no endpoint.
    """
    writer = current_writer(book) or "none"
    rows = []
    for role in ROLES:
        name = endpoint_name(book.params, role)
        for connector in role_connectors(book, role):
            member, tls = _member_and_tls(connector)
            if role == "writer":
                expected = writer
                found = member
            else:
                expected = "a member"
                found = "a member" if member else "none"
            rows.append(equal(connector.name, f"target of {name}, from this computer", expected, found))
            rows.append(equal(connector.name, f"TLS to {name}, host name verified", "TLSv1.3", tls))
    return CheckTable(rows)


@look()
def reach_by_consul(book: Book) -> CheckTable:
    """Resolve the writer's name with each node's Consul agent, and log in at that address.

    Raises:
        OutOfOrder: There is no endpoint.
    """
    writer = current_writer(book) or "none"
    title = f"target of {consul_name(book.params, 'writer')} in Consul"
    if not has_consul_route(book):
        skipped = "not tried, because this computer cannot reach mariadb_port"
        return CheckTable([Check("cluster", title, wanted=writer, seen=skipped, ok=True)])
    connectors = consul_connectors(book, "writer")
    return CheckTable([equal(connector.name, title, writer, _member_and_tls(connector)[0]) for connector in connectors])


def _member_and_tls(connector: Connector) -> tuple[str, str]:
    def ask(session: Session) -> tuple[str, str]:
        with emphasized():
            member = str(session.query("SELECT @@wsrep_node_name")[0][0])
        return member, str(session.query("SHOW SESSION STATUS LIKE 'Ssl_version'")[0][1])

    return with_retries(connector, ask)


@look(sentence="The workload has finished. Its tables are kept for the next step.")
def work(book: Book) -> Table:
    """Run the application for ``use_seconds`` and plot its activity.

    The plot is updated live in an interactive notebook, and drawn once at the end.

    Raises:
        OutOfOrder: There is no endpoint.
        LockHeld: Another workload is running.
    """
    interactive = is_interactive_kernel()
    live = LivePicture()
    with workload_lock(book.cluster.name):
        ran = run_workload(
            book,
            book.params.use_seconds,
            lambda counters: (
                live.show(draw_workload(counters, _LIVE_CHART_RANGE_S), "live workload chart") if interactive else None
            ),
            stoppable=interactive,
        )
    svg = draw_workload(ran.counters)
    live.show(svg, "the application's load") if interactive else show_picture(
        svg, "the application's load: the table below"
    )
    book.keep_files({"use.svg": svg + "\n", "use.json": (ran.folder / "figures.json").read_text(encoding="utf-8")})
    return figures_table(ran.figures)


@look(sentence="Checked every acknowledged commit on every member.", hosts=lambda book: len(book.params.members()))
def prove(book: Book) -> CheckTable:
    """Check the last workload's journals against every member, and then remove its tables.

    If a check fails, the tables are kept for inspection.

    Raises:
        OutOfOrder: No workload has run.
    """
    with workload_lock(book.cluster.name):
        found = verify_journals(book, last_run_folder(book.cluster.name))
        keep_tables = bool(found.failed) or book.params.use_keep
        if not keep_tables:
            with folded():
                drop_tables(book)
    tables = "left in the database" if keep_tables else "removed"
    return CheckTable(
        [
            *found.checks,
            Check("application", "workload tables", wanted="kept or removed", seen=tables, ok=True),
        ]
    )
