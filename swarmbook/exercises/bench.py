"""Tools for experiments: SQL sessions on chosen members, and faults that end with their ``with`` block."""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, cast

import pymysql

from swarmbook import Book, sh, wait_for
from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.sanitize import sanitize_text
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import (
    find_container,
    member_name,
    running_containers_probe,
    service_name,
)
from swarmbook.components.galera.root_session import root_cursor
from swarmbook.net.sql import Connection
from swarmbook.ssh.commands import Script

DATABASE = "swarmbook_experiment"
_REPAIR_COMMAND = "swarmbook run PARAMS"
#: Error numbers of the client library, such as a lost connection.
_CLIENT_ERRORS = range(2000, 3000)
_DROP_VXLAN_RULES = """iptables -w -t raw @{verb} PREROUTING -p udp --dport 4789 -j DROP
iptables -w -t mangle @{verb} POSTROUTING -p udp --dport 4789 -j DROP"""


class Session:
    """A SQL session that stays open between statements."""

    def __init__(self, node: str, cursor: Any) -> None:
        self.node = node
        self._cursor = cursor

    def attempt(self, statement: str) -> str:
        """Run a statement. Return the last column of its first row, ``OK``, or the server's error."""
        try:
            self._cursor.execute(statement)
            row = self._cursor.fetchone()
            result = sanitize_text(str(row[-1])) if row else "OK"
        except pymysql.Error as error:
            if len(error.args) != 2 or not error.args[0] or error.args[0] in _CLIENT_ERRORS:
                raise
            result = sanitize_text("ERROR {}: {}".format(*error.args))
        return result

    def run(self, statement: str) -> str:
        """Run a statement that must succeed."""
        result = self.attempt(statement)
        if result.startswith("ERROR"):
            raise WorldError(
                f"a statement failed: {statement}", where=self.node, seen=result, next="run the cell again"
            )
        return result

    def in_bulk(self, description: str) -> contextlib.AbstractContextManager[None]:
        """Record the statements of the ``with`` block as one entry."""
        return cast("Connection", self._cursor.connection).in_bulk(description)

    def status_counter(self, name: str) -> int:
        """Return a numeric status variable."""
        return int(self.run(f"SHOW GLOBAL STATUS LIKE '{name}'"))


class ExperimentLab:
    """A healthy lab for experiments.

    Faults are injected into the member ``target``. It is never the writer, so that no failover interferes.

    Raises:
        OutOfOrder: A member is not serving.
    """

    def __init__(self, book: Book) -> None:
        self.book = book
        self.nodes = list(book.params.members())
        healthy, states_text = self._health()
        if not healthy:
            raise OutOfOrder(
                "an experiment requires a healthy cluster; nothing was changed",
                where=f"cluster {book.params.cluster}",
                wanted="all members Synced",
                seen=states_text,
                next=_REPAIR_COMMAND,
            )
        writer = book.sql("SELECT @@wsrep_node_name").iloc[0, 0]
        self.writer = next(node for node in self.nodes if member_name(book.params, node) == writer)
        self.target = [node for node in self.nodes if node != self.writer][-1]

    def wait[T](self, what: str, probe: Callable[[], tuple[bool, T]]) -> T:
        """Poll for at most ``wait_timeout``."""
        return wait_for(what, probe, timeout_s=self.book.params.wait_timeout, next=_REPAIR_COMMAND, first_s=0.2)

    def wait_healthy(self) -> None:
        """Wait until all members are Synced, and their containers are healthy."""
        self.wait("all members are Synced", self._health)

    def _health(self) -> tuple[bool, str]:
        def state(node: str) -> str:
            status = self.status(node, "health=healthy")
            names = ("wsrep_local_state_comment", "wsrep_cluster_status", "wsrep_cluster_size")
            return " ".join(status.get(name, "?") for name in names) if status else "not serving"

        states = self.book.fleet.each(lambda host: state(host.name), self.nodes)
        healthy = set(states.values()) == {f"Synced Primary {len(self.nodes)}"}
        return healthy, ", ".join(f"{node}: {state}" for node, state in states.items())

    def run_in_member(self, node: str, command: Script, *filters: str) -> str:
        """Return the output of a read-only command in a member's container; it is empty if the command fails."""
        container_lookup = find_container(service_name(self.book.params, node), *filters)
        script = sh(
            '@!{container_lookup}; [ -n "$c" ] && docker exec "$c" @!{command}',
            container_lookup=container_lookup,
            command=command,
        )
        result = self.book.fleet[node].run(script, check=False, quiet=True, read_only=True)
        return result.stdout if result.ok else ""

    def status(self, node: str, *filters: str) -> dict[str, str]:
        """Return a member's wsrep status variables, or an empty dictionary if the member does not respond."""
        query = sh("mariadb -NB -e @{query}", query="SET wsrep_sync_wait = 0; SHOW STATUS LIKE 'wsrep%'")
        return dict(line.partition("\t")[::2] for line in self.run_in_member(node, query, *filters).splitlines())

    @contextlib.contextmanager
    def session(self, node: str) -> Iterator[Session]:
        """Open a session as root, which can write on a read-only member too."""
        host = self.book.fleet[node]
        timeout_s = self.book.params.wait_timeout
        containers = host.ask(running_containers_probe(service_name(self.book.params, node)), quiet=True)
        if not containers:
            raise WorldError(f"the member on {node} is not running", where=node, next=_REPAIR_COMMAND)
        with (
            translate_errors("a SQL session failed", where=node, next="swarmbook status PARAMS"),
            root_cursor(host, containers[0], timeout_s) as cursor,
        ):
            session = Session(node, cursor)
            session.run("SET SESSION wsrep_sync_wait = 0")
            yield session

    @contextlib.contextmanager
    def lagging_target(self) -> Iterator[None]:
        """Make ``target`` lag.

        A lock blocks one replicated transaction, and all later transactions queue up behind it.
        """
        with self.session(self.target) as locker:
            locker.run(f"LOCK TABLES {DATABASE}.gate READ")
            self.book.sql(f"INSERT INTO {DATABASE}.gate VALUES ()")  # noqa: S608
            yield

    @contextlib.contextmanager
    def isolated_target(self) -> Iterator[None]:
        """Drop the overlay network's packets to and from ``target``."""
        host = self.book.fleet[self.target]
        undo = sh(_DROP_VXLAN_RULES, verb="-D")
        # If this process is killed, the stream closes and the node removes the rules itself.
        with host.stream("sh", "-c", sh("cat >/dev/null\n@!{undo} 2>/dev/null", undo=undo)):
            try:
                host.run(sh("set -e\n@!{rules}", rules=sh(_DROP_VXLAN_RULES, verb="-I")))
                yield
            finally:
                host.run(undo, check=False)

    @contextlib.contextmanager
    def stopped_target(self, *, empty: bool) -> Iterator[None]:
        """Stop ``target``, and start it again afterwards. With ``empty``, delete its data directory."""
        book = self.book
        service = service_name(self.book.params, self.target)

        def scale(replicas: int) -> None:
            book.run(sh("docker service scale --detach @{to}", to=f"{service}={replicas}"), book.params.nodes[0])

        try:
            scale(0)
            host = book.fleet[self.target]
            self.wait(
                "the member has stopped",
                lambda: (not host.ask(running_containers_probe(service), quiet=True), "running"),
            )
            if empty:
                book.run(sh("rm -rf @{data}", data=f"{data_folder(book.params)}/data"), self.target)
            yield
        finally:
            scale(1)


@contextlib.contextmanager
def experiment_lab(book: Book) -> Iterator[ExperimentLab]:
    """Lock the cluster and create the experiment's tables. Afterwards, wait for all members and drop the tables."""
    with book.cluster.lock("an experiment"):
        lab = ExperimentLab(book)
        book.sql(f"CREATE OR REPLACE DATABASE {DATABASE}")
        try:
            book.sql(f"CREATE TABLE {DATABASE}.account (id INT PRIMARY KEY, balance INT)")
            for table in ("gate", "log"):
                book.sql(f"CREATE TABLE {DATABASE}.{table} (id BIGINT AUTO_INCREMENT PRIMARY KEY, note CHAR(200))")
            book.sql(f"INSERT INTO {DATABASE}.account VALUES (1, 100)")  # noqa: S608
            # This read waits until every member has applied the statements above.
            book.sql(f"SELECT * FROM {DATABASE}.account", member="all")  # noqa: S608
            yield lab
        finally:
            lab.wait_healthy()
            book.sql(f"DROP DATABASE IF EXISTS {DATABASE}")
