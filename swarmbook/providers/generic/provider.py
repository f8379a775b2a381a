"""The generic provider, for your own hosts. It never creates, starts or removes a host."""

import contextlib
import functools
import re
import socket
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable, LoginRefused, OutOfOrder, UsageError, WaitTimeout, WorldError
from swarmbook.base.files import write_private
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Identity, Jump, Node
from swarmbook.providers.base import Found, Offer, Provider
from swarmbook.providers.generic.keys import host_routes, key_checks
from swarmbook.render.progress import Progress
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import scan_host_key
from swarmbook.ssh.login_errors import NO_BANNER_MESSAGE
from swarmbook.ssh.logins import Login
from swarmbook.ssh.probe import Facts, Probe, address
from swarmbook.ssh.routes import Route, keys_to_try

_HOST_INFO_SCRIPT = sh(
    """cat /etc/machine-id 2>/dev/null | as id
ip -o -4 address show scope global | sed 's/.* inet \\([0-9.]*\\).*/\\1/' | as has
ip -4 route get 192.0.2.1 2>/dev/null | sed -n 's/.* src \\([0-9.]*\\).*/\\1/p' | as source"""
)


@dataclass(frozen=True)
class HostInfo:
    """A host's identity and addresses.

    Args:
        id: The machine ID, or empty if there is none.
    """

    id: str = ""
    addresses: tuple[str, ...] = ()
    default_route_source: tuple[str, ...] = ()


def _parse_host_info(facts: Facts) -> HostInfo:
    id = "".join(facts["id"]).strip()
    if id and not re.fullmatch(r"[0-9a-f]{32}", id):
        raise ValueError(f"invalid machine ID: {id[:80]!r}")
    return HostInfo(id, tuple(address(line) for line in facts["has"]), tuple(address(line) for line in facts["source"]))


HOST_INFO: Probe[HostInfo] = Probe(_HOST_INFO_SCRIPT, _parse_host_info, shown={"has": ""})
#: Directories that a build creates on every node. Notebook 90 removes them.
_INSTALLED_DIRS = ("/etc/swarmbook", "/etc/swarmbook-wall")


class GenericProvider(Provider):
    """Implementation of :class:`swarmbook.providers.base.Provider` for existing hosts.

    ``first_s`` and ``slowest_s`` are the initial and maximum polling intervals for an unresponsive host, in seconds.
    """

    name = "generic"
    logs_in = True

    def __init__(self, book: Book, *, first_s: float = 0.5, slowest_s: float = 5) -> None:
        self._book = book
        self._first_s = first_s
        self._slowest_s = slowest_s
        self._reachable: dict[str, Node] = {}

    # -- parameters and inventory ------------------------------------------------------------------------------

    @functools.cached_property
    def _ssh_routes(self) -> dict[str, Route]:
        return host_routes(self._book)

    def _inventory(self) -> dict[str, Node]:
        return {node.name: node for node in self._book.cluster.nodes}

    def prerequisites(self) -> list[Check]:
        try:
            return key_checks(self._book)
        except (UsageError, WorldError) as error:
            expected = error.wanted or "a private key without a passphrase, or a key in an SSH agent"
            return [Check("here", "SSH key", wanted=expected, seen=f"{error.where}: {error.what}", ok=False)]

    def offers(self, names: Sequence[str]) -> list[Offer]:
        routes = self._ssh_routes
        return [Offer(name, f"your host {routes[name]}", 0.0) for name in names]

    def machines(self) -> list[Found]:
        def check_host(node: Node) -> Found:
            try:
                self._reachable[node.name] = self._inspect_host(node.name, node)
                state = MachineState.RUNNING
                note = ""
            except LoginRefused:
                raise
            except HostUnreachable as error:
                self._reachable.pop(node.name, None)
                state = MachineState.UNRESPONSIVE
                note = error.seen or error.what
            return Found(
                name=node.name,
                id=node.id,
                state=state,
                private_address=node.private_address,
                public_address=node.public_address,
                note=note,
            )

        routes = self._ssh_routes
        return list(
            fan_out(
                check_host,
                {name: node for name, node in self._inventory().items() if name in routes},
                MAX_CONCURRENT_HOSTS,
            ).values()
        )

    def states(self) -> dict[str, str]:
        def describe(node: Node) -> str:
            if node.jump is not None:
                return f"your own host, behind the jump host {node.jump.ssh}"
            try:
                with socket.create_connection((node.ssh.host, node.ssh.port), 3):
                    return f"your own host; {node.ssh} accepts connections"
            except OSError as error:
                return f"your own host; {node.ssh} does not accept connections ({error.strerror or error})"

        return fan_out(describe, self._inventory(), MAX_CONCURRENT_HOSTS)

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        machines = {machine.name: machine for machine in found}
        routes = self._ssh_routes
        changes = []
        for name in names:
            if name not in machines:
                changes.append(Change(name, Action.ADOPT, because=str(routes[name])))
            elif machines[name].state is not MachineState.RUNNING:
                changes.append(Change(name, Action.AWAIT_MACHINE, because=machines[name].word))
        return changes

    def provision(self, changes: Sequence[Change]) -> None:
        """Do nothing, because the hosts already exist. :meth:`wait` logs in to new hosts."""

    # -- logging in --------------------------------------------------------------------------------------------

    def wait(self, names: Sequence[str]) -> list[Node]:
        """Wait for the hosts in the inventory, and log in to new hosts.

        An unreachable new host fails at once, because its address may be wrong.
        """
        known = self._inventory()
        with Progress() as progress:

            def wait_for_host(name: str) -> Node:
                if name in self._reachable:
                    return self._reachable.pop(name)
                if name in known:
                    return self._wait_for_host(name, known[name], progress)
                try:
                    return self._inspect_host(name, None)
                except HostUnreachable as error:
                    if error.code is not Code.LOGIN_NOT_YET:
                        raise
                return self._wait_for_host(name, None, progress)  # the host is still booting

            return list(fan_out(wait_for_host, {name: name for name in names}, MAX_CONCURRENT_HOSTS).values())

    def _wait_for_host(self, name: str, known: Node | None, progress: Progress) -> Node:
        started = time.monotonic()
        nodes: list[Node] = []
        boot_errors: list[str] = []

        def poll() -> tuple[bool, str]:
            try:
                nodes.append(self._inspect_host(name, known))
                return True, ""
            except LoginRefused:
                raise
            except HostUnreachable as error:
                detail = error.seen or error.what
                # After several refused logins, sshd may drop connections for a while (PerSourcePenalties).
                if error.code is Code.LOGIN_NOT_YET and not (boot_errors and NO_BANNER_MESSAGE in detail):
                    boot_errors[:] = [detail]
                elif boot_errors:
                    detail = f"{boot_errors[0]}; now: {detail}"
                progress.show(f"{name}: no response for {time.monotonic() - started:.0f} s ({detail})")
                return False, detail

        login = self._ssh_routes[name].login
        try:
            wait_for(
                f"{name} responds over SSH",
                poll,
                timeout_s=self._book.params.wait_timeout,
                where=f"{name} ({login})",
                next="start the host yourself, then run again",
                first_s=self._first_s,
                slowest_s=self._slowest_s,
                code=Code.HOST_OFF,
            )
        except WaitTimeout as error:
            if boot_errors:
                error.code = Code.LOGIN_NOT_YET
                error.next = (
                    "the host is slow to boot: run systemctl list-jobs on its console, or increase wait_timeout"
                )
            raise
        return nodes[0]

    def _inspect_host(self, name: str, known: Node | None) -> Node:
        """Log in to a host once and return it as a node. ``known`` is its inventory entry, if any."""
        route = self._ssh_routes[name]
        login = route.login
        with self._connect_jump_host(route.jump, known.jump if known is not None else None) as (jump, via):
            node = replace(self._node_for_login(name, login, known, jump=jump, via=via), tunnel=True)
            with self._connect(node, self._identities(route, name, known)) as host:
                info = self._read_host_info(host, login)
                node = replace(node, identity=host.identity)
        private = self._private_address(name, login, info, known)
        return replace(node, id=info.id[:12], private_address=private)

    @staticmethod
    def _identities(route: Route, name: str, known: Node | Jump | None) -> list[Identity]:
        """Return the keys to try, starting with the key that was accepted last time."""
        found = keys_to_try(route, name)
        return sorted(found, key=lambda each: known is None or each != known.identity)

    @contextlib.contextmanager
    def _connect(self, node: Node, identities: Sequence[Identity] = ()) -> Iterator[Host]:
        """Yield a connection that uses a temporary known_hosts file, because the node may not be in the inventory."""
        with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
            pins = Path(folder, "known_hosts")
            write_private(pins, self._book.cluster.known_hosts_lines(node))
            host = Host(node, self._book.cluster, self._book.transcript, pins, identities=identities)
            try:
                yield host
            except LoginRefused as error:
                if error.code is not Code.LOGIN_REFUSED or not all(each.own for each in identities or [node.identity]):
                    raise
                proxy_option = f"-o ProxyJump={node.jump.user}@{node.jump.ssh} " if node.jump is not None else ""
                error.next = (
                    f"ssh-copy-id {proxy_option}-i {self._book.cluster.key_file}.pub -p {node.ssh.port} "
                    f"{node.user}@{node.ssh.host}; or set ssh_key_file to another key"
                )
                raise
            finally:
                host.close()

    @contextlib.contextmanager
    def _connect_jump_host(self, route: Route | None, known: Jump | None) -> Iterator[tuple[Jump | None, Any]]:
        """Yield the jump host and its open transport, or ``(None, None)`` for a direct connection."""
        if route is None:
            yield None, None
            return
        login = route.login
        with self._connect_jump_host(route.jump, known.jump if known is not None else None) as (previous_jump, via):
            node = self._node_for_login("the jump host", login, known, jump=previous_jump, via=via)
            with self._connect(node, self._identities(route, "the jump host", known)) as host:
                transport = host.connection().transport
                yield (
                    Jump(
                        ssh=login.endpoint,
                        host_key=node.host_key,
                        user=login.user,
                        identity=host.identity,
                        jump=previous_jump,
                    ),
                    transport,
                )

    def _node_for_login(
        self, name: str, login: Login, known: Node | Jump | None, *, jump: Jump | None, via: Any
    ) -> Node:
        """Return a node to connect to. Its host key is scanned unless a key is pinned for the same login."""
        if (
            known is not None
            and (known.ssh, known.user) == (login.endpoint, login.user)
            and self._book.cluster.is_pinned(known)
        ):
            key = known.host_key
        else:
            key = self._scan_host_key(name, login, via)
        return Node(
            name=name,
            id="",
            private_address="",
            public_address=login.endpoint.host,
            ssh=login.endpoint,
            host_key=key,
            user=login.user,
            jump=jump,
        )

    def _scan_host_key(self, name: str, login: Login, via: Any) -> str:
        try:
            return scan_host_key(login.endpoint, by=via)
        except LoginRefused:
            raise
        except HostUnreachable as error:
            error.what = f"{name} does not respond over SSH"
            if error.code is not Code.LOGIN_NOT_YET:
                error.code = Code.JUMP_OR_ADDRESS_WRONG
            error.where = f"{name} ({login})"
            error.next = (
                f"test the connection: ssh -p {login.endpoint.port} {login.user}@{login.endpoint.host}; "
                "if the address is wrong, correct hosts or "
                f"ssh_jump{', or the entry in ' + self._book.params.ssh_config if self._book.params.ssh_config else ''}"
            )
            raise

    def _read_host_info(self, host: Host, login: Login) -> HostInfo:
        info = host.ask(HOST_INFO)
        if not info.id:
            raise WorldError(
                f"{host.name} has no machine ID",
                where=f"{host.name}: /etc/machine-id",
                wanted="a Linux system with systemd",
                seen="nothing",
                next="on that host, as root: systemd-machine-id-setup",
                code=Code.MACHINE_ID_MISSING,
            )
        return info

    def _private_address(self, name: str, login: Login, info: HostInfo, known: Node | None) -> str:
        """Return the address at which the other nodes reach a host.

        In order of preference: the configured address, the previous address, the SSH address, and the source address of
        the default route.
        """
        configured = dict(entry.split("=") for entry in self._book.params.private_addresses)
        addresses = info.addresses
        if name in configured:
            # If the host lacks this address, the preflight check reports that later.
            return str(configured[name])
        candidates = [
            known.private_address if known is not None else "",
            *_resolve(login.endpoint.host),
            *info.default_route_source,
        ]
        found = next((candidate for candidate in candidates if candidate in addresses), None)
        if found is None:
            raise WorldError(
                f"cannot determine the address that the other nodes should use to reach {name}",
                where=f"{name} ({login})",
                wanted="an IPv4 address of the host that is either given in the parameters or used as its source address",
                seen=", ".join(addresses) or "no IPv4 address",
                next=f"set private_addresses: [{name}=ADDRESS] in the parameters",
                code=Code.ADDRESS_UNKNOWN,
            )
        return found

    # -- removal -----------------------------------------------------------------------------------------------

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        """Return no resources, because this provider never removes hosts."""
        return []

    def remove(self, names: Sequence[str]) -> None:
        """Do nothing, because this provider never removes hosts."""

    def doomed(self) -> list[str]:
        """Return no resources, because this provider never removes hosts.

        Raises:
            OutOfOrder: The cluster is still installed on a host, so the local state must not be deleted yet.
        """

        def has_cluster_files(node: Node) -> bool:
            with self._connect(node) as host:
                return host.run(sh("ls -d @{ours} 2>/dev/null | grep -q .", ours=_INSTALLED_DIRS), check=False).ok

        try:
            installed = [
                name
                for name, is_installed in fan_out(has_cluster_files, self._inventory(), MAX_CONCURRENT_HOSTS).items()
                if is_installed
            ]
        except (HostUnreachable, WaitTimeout) as error:
            folder = self._book.cluster.folder
            error.next = (
                f"start the host; if it is permanently lost, copy {folder}/secrets/*backup-password to keep any backups "
                f"readable, and then: rm -r {folder}"
            )
            raise
        if installed:
            raise OutOfOrder(
                f"the cluster is still installed on {', '.join(installed)}; run notebook 90 first",
                where=", ".join(installed),
                wanted="hosts from which the cluster has been removed, because notebook 91 only deletes the local files needed to reach them",
                seen=f"{' or '.join(_INSTALLED_DIRS)} exists",
                next="swarmbook destroy PARAMS",
                code=Code.CLUSTER_STILL_THERE,
            )
        return []

    def destroy(self) -> list[str]:
        self.doomed()
        return []


def _resolve(host: str) -> list[str]:
    with contextlib.suppress(OSError):
        return list(dict.fromkeys(str(info[4][0]) for info in socket.getaddrinfo(host, None, socket.AF_INET)))
    return []
