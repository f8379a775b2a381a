"""Inject a challenge's fault into a lab, and inspect the lab."""

import contextlib
import uuid
from collections.abc import Callable, Sequence
from datetime import timedelta
from functools import partial

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, OutOfOrder, SwarmbookError, UsageError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.members import docker_ps_command, member_name, service_name
from swarmbook.components.galera.stack import certificate_names
from swarmbook.components.workload.connections import SshConnector, login_of, member_connectors
from swarmbook.exercises.incidents import MEMBER_CHECK, Attempt, Steps, node_checks
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.phases.drill.lab import machines_of
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import fan_out
from swarmbook.state.pki import KeyUsage, Purpose
from swarmbook.workload.session import Session

#: The number of orders in a batch. Each order is one commit.
_BATCH_SIZE = 20
_IS_WRITABLE_QUERY = "SELECT @@read_only IN ('0', 'OFF')"
_CREATE_ORDERS_TABLE = "CREATE OR REPLACE TABLE challenge_orders (id CHAR(32) PRIMARY KEY, batch INT NOT NULL)"
_NODE_PROBE = """timeout 10 @{mariadb} -Ne "SHOW GLOBAL STATUS LIKE 'wsrep%'" 2>/dev/null || true
echo free_mb $(df -m --output=avail @{data} | tail -n 1)
echo dropped $(for peer; do
  ping -c 2 -i 0.2 -W 1 -M do -s $((@{mtu} - 28)) "${peer#*=}" >/dev/null 2>&1 || echo "${peer%=*}"
done)"""
_LIST_ORDERS = (
    """@{mariadb} @{database} -Ne "SET wsrep_sync_wait = 1, lock_wait_timeout = 5; SELECT id FROM challenge_orders" """
)


def require_lab(params: Params) -> None:
    """Require a lab with exactly three members.

    Raises:
        UsageError: The parameters describe something else.
    """
    if params.provider != "lab" or len(params.members()) != 3:
        raise UsageError(
            "challenges run only on a lab cluster with three members; nothing was changed",
            where=f"cluster {params.cluster}",
            wanted="provider: lab, 3 members",
            seen=f"provider: {params.provider}, {len(params.members())} members",
            next="swarmbook challenge params/lab.yaml",
            code=Code.DRILL_NEEDS_LAB,
        )


def describe_failures(checks: Sequence[Check]) -> str:
    """Describe the failed checks; empty if all passed."""
    return "; ".join(f"{check.host}: {check.name}: {check.seen}" for check in checks if not check.ok)


class Lab:
    """A lab during a challenge.

    Scripts run through the local Docker Engine, so they can reach only the lab's own machines. They are not recorded,
    because the record would reveal the cause.

    Raises:
        UsageError: The cluster is not a lab with three members, or has no application account.
        OutOfOrder: The lab has not been built.
    """

    def __init__(self, book: Book, attempt: Attempt) -> None:
        require_lab(book.params)
        self.book = book
        self.attempt = attempt
        self._params = book.params
        self._machines = machines_of(book)
        if not {node.id for node in book.nodes} <= {machine.id for machine in self._machines.all()}:
            raise OutOfOrder(
                "not all of the cluster's nodes are lab machines on this computer; nothing was changed",
                where=f"cluster {book.cluster.name}",
                next="swarmbook run PARAMS",
                code=Code.CLUSTER_NOT_THERE,
            )
        login_of(book)

    def try_script(self, host: str, script: str, *arguments: str) -> tuple[bool, str]:
        """Run a script with placeholders on a node. Return whether it succeeded, and its output."""
        filled = self.attempt.fill_placeholders(script, self._params, host)
        try:
            result = self._machines.run(
                host, ["timeout", str(self._params.wait_timeout), "sh", "-ec", filled, "sh", *arguments]
            )
        except SwarmbookError as error:  # the machine is stopped
            return False, error.what
        return result.ok, sanitize_text(result.output)

    def run(self, host: str, script: str) -> str:
        """Run a script with placeholders on a node, and return its output.

        Raises:
            CommandFailed: It failed.
        """
        ok, output = self.try_script(host, script)
        if not ok:
            raise CommandFailed(
                f"a challenge's script failed on {host}",
                where=host,
                seen=output[-500:],
                next="swarmbook challenge PARAMS --reset",
            )
        return output

    def wait(self, what: str, probe: Callable[[], tuple[bool, str]], limit_s: float | None = None) -> None:
        """Wait for at most ``wait_timeout``, or for ``limit_s`` if that is shorter."""
        limit = self._params.wait_timeout
        wait_for(
            what,
            probe,
            timeout_s=min(limit, limit_s or limit),
            where=f"cluster {self.book.cluster.name}",
            next="swarmbook challenge PARAMS --reset",
            first_s=1.0,
        )

    def wait_until_passed(self, checks: Callable[[], Sequence[Check]], limit_s: float | None = None) -> None:
        """Wait until all checks pass."""
        self.wait("the lab is healthy", lambda: (not (failed := describe_failures(checks())), failed), limit_s)

    def perform(self, steps: Steps) -> None:
        """Carry out steps from challenges.yaml."""
        for step in steps:
            if "do" in step:
                getattr(self, step["do"])()
                continue
            for host in self.attempt.hosts(step["at"], self._params):
                if "until" in step:
                    self.wait("the lab is prepared", partial(self.try_script, host, step["until"]))
                else:
                    self.run(host, step["run"])
        # Close the SSH connections, because a connection that was opened before an MTU change can stall.
        self.book.fleet.close()

    def create_table(self) -> None:
        """Create the empty table of orders."""
        self.run(self.attempt.nodes[0], f"@{{mariadb}} @{{database}} -e '{_CREATE_ORDERS_TABLE}'")

    def place_orders(self) -> None:
        """Commit a batch of orders as the application, and add each acknowledged order to the journal."""
        orders = self.attempt.orders
        connectors = member_connectors(self.book)
        batch = len(orders) // _BATCH_SIZE + 1

        def placed() -> tuple[bool, str]:
            problem = "no member accepts writes"
            for node in self.attempt.nodes:
                try:
                    with (
                        contextlib.closing(connectors[node]) as connector,
                        contextlib.closing(connector.open()) as session,
                    ):
                        while len(orders) < batch * _BATCH_SIZE and session.query(_IS_WRITABLE_QUERY)[0][0]:
                            orders.append(_place_order(session, batch))
                            self.attempt.save(self.book.cluster.folder)
                except SwarmbookError as error:
                    problem = error.seen or error.what
                if len(orders) == batch * _BATCH_SIZE:
                    return True, ""
            return False, problem

        self.wait("the application has placed its orders", placed)

    def expire_certificate(self) -> None:
        """Replace a member's server certificate and key with an expired pair."""
        book = self.book
        node = self.attempt.nodes[0]
        names = certificate_names(self._params, book.node(node), book.nodes)
        authority = book.authority(Purpose.DATABASE)
        leaf = authority.sign(member_name(self._params, node), names, KeyUsage.SERVER, timedelta(minutes=-1))
        # Write the certificate and the key to both files; OpenSSL reads the part that it needs. Sending them over SSH
        # keeps the key off the command line.
        script = sh(
            "docker exec -i -w /run/galera/tls $(@!{running} -q) tee server_cert.pem server_key.pem >/dev/null",
            running=docker_ps_command(service_name(self._params, node)),
        )
        book.fleet[node].run(script, quiet=True, flow=CommandStreams(sent=[leaf.certificate + leaf.key]))

    def node_checks(self) -> list[Check]:
        """Check each member's state, disk and network."""
        nodes = self._params.members()
        peers = [f"{node}={self.book.node(node).private_address}" for node in nodes]
        outputs = fan_out(lambda node: self.try_script(node, _NODE_PROBE, *peers)[1], {node: node for node in nodes})
        checks: list[Check] = []
        for node in nodes:
            checks += node_checks(node, outputs[node], len(nodes), self.attempt.mtu)
        return checks

    def service_checks(self) -> list[Check]:
        """Check the nodes, and the application's access to each healthy member."""
        checks = self.node_checks()
        if healthy := [check.host for check in checks if check.name == MEMBER_CHECK and check.ok]:
            connectors = member_connectors(self.book)
            results = fan_out(_try_application, {node: connectors[node] for node in healthy})
            checks += [
                Check(
                    node,
                    "application access",
                    wanted="reads or commits",
                    seen=result,
                    ok=result in ("reads", "commits"),
                )
                for node, result in results.items()
            ]
            writers = sum(result == "commits" for result in results.values())
            checks.append(
                Check("cluster", "members that accept orders", wanted="at least 1", seen=str(writers), ok=writers > 0)
            )
        return checks

    def order_ids_by_member(self, service: Sequence[Check]) -> list[set[str]]:
        """Return the order IDs on each Synced member that can be read."""
        synced = [
            check.host for check in service if check.name == MEMBER_CHECK and check.seen.startswith("Synced, Primary")
        ]
        answers = fan_out(lambda node: self.try_script(node, _LIST_ORDERS), {node: node for node in synced})
        # Errors 1049 and 1146: the database or the table does not exist.
        return [
            set(output.split()) if ok else set()
            for ok, output in answers.values()
            if ok or "ERROR 1049" in output or "ERROR 1146" in output
        ]


def _place_order(session: Session, batch: int) -> str:
    order = uuid.uuid4().hex
    session.query("INSERT INTO challenge_orders (id, batch) VALUES (%s, %s)", order, batch)
    session.commit()
    return order


def _try_application(connector: SshConnector) -> str:
    """Use a member as the application does. Return ``commits``, ``reads`` or the error."""
    try:
        with contextlib.closing(connector), contextlib.closing(connector.open()) as session:
            session.query("SET SESSION lock_wait_timeout = 5, innodb_lock_wait_timeout = 5")
            session.query("SELECT COUNT(*) FROM challenge_orders")
            if not session.query(_IS_WRITABLE_QUERY)[0][0]:
                return "reads"
            _place_order(session, 0)
            return "commits"
    except SwarmbookError as error:
        return error.seen or error.what
