"""The generic provider, for your own hosts. It never creates, starts or removes a host."""

from __future__ import annotations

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
from swarmbook.providers.generic.keys import key_checks, ways_of
from swarmbook.render.progress import Progress
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import HOSTS_AT_ONCE, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import scan_host_key
from swarmbook.ssh.login_errors import NO_GREETING
from swarmbook.ssh.logins import Login
from swarmbook.ssh.probe import Facts, Probe, address
from swarmbook.ssh.routes import Route, identities_of

_ASK = sh(
    """cat /etc/machine-id 2>/dev/null | as id
ip -o -4 address show scope global | sed 's/.* inet \\([0-9.]*\\).*/\\1/' | as has
ip -4 route get 192.0.2.1 2>/dev/null | sed -n 's/.* src \\([0-9.]*\\).*/\\1/p' | as source"""
)


@dataclass(frozen=True)
class HostInfo:
    """What a host says about itself.

    Args:
        id: Its machine id; empty where it has none.
        has: Its IPv4 addresses.
        source: The address that it sends from.
    """

    id: str = ""
    has: tuple[str, ...] = ()
    source: tuple[str, ...] = ()


def _about(said: Facts) -> HostInfo:
    id = "".join(said["id"]).strip()
    if id and not re.fullmatch(r"[0-9a-f]{32}", id):
        raise ValueError(f"invalid machine ID: {id[:80]!r}")
    return HostInfo(id, tuple(address(line) for line in said["has"]), tuple(address(line) for line in said["source"]))


ABOUT: Probe[HostInfo] = Probe(_ASK, _about)
#: What the book puts on every node, the first from 03 on and the second in 02; 90 takes them away.
_OURS = ("/etc/swarmbook", "/etc/swarmbook-wall")


class GenericProvider(Provider):
    """See :class:`swarmbook.providers.base.Provider`.

    Args:
        book: The open book.
        first_s: First pause between looks at a host that does not answer, seconds.
        slowest_s: Longest pause, seconds.
    """

    name = "generic"
    logs_in = True

    def __init__(self, book: Book, *, first_s: float = 0.5, slowest_s: float = 5) -> None:
        self._book = book
        self._first_s, self._slowest_s = first_s, slowest_s
        self._met: dict[str, Node] = {}

    # -- what the parameters and the inventory say -------------------------------------------------------------

    @functools.cached_property
    def _ways(self) -> dict[str, Route]:
        return ways_of(self._book)

    def _known(self) -> dict[str, Node]:
        return {node.name: node for node in self._book.cluster.nodes}

    def prerequisites(self) -> list[Check]:
        try:
            return key_checks(self._book)
        except (UsageError, WorldError) as error:
            wanted = error.wanted or "a private key without a passphrase, or a key in an SSH agent"
            return [Check("here", "SSH key", wanted, f"{error.where}: {error.what}", False)]

    def offers(self, names: Sequence[str]) -> list[Offer]:
        ways = self._ways
        return [Offer(name, f"your host {ways[name]}", 0.0) for name in names]

    def machines(self) -> list[Found]:
        def one(node: Node) -> Found:
            try:
                self._met[node.name] = self._meet(node.name, node)
                state, note = MachineState.RUNNING, ""
            except LoginRefused:
                raise
            except HostUnreachable as error:
                self._met.pop(node.name, None)
                state, note = MachineState.SILENT, error.seen or error.what
            return Found(node.name, node.id, state, node.private_address, node.public_address, note)

        ways = self._ways
        return list(
            fan_out(one, {name: node for name, node in self._known().items() if name in ways}, HOSTS_AT_ONCE).values()
        )

    def states(self) -> dict[str, str]:
        def one(node: Node) -> str:
            if node.jump is not None:
                return f"your own host, behind the jump host {node.jump.ssh}"
            try:
                with socket.create_connection((node.ssh.host, node.ssh.port), 3):
                    return f"your own host; {node.ssh} accepts connections"
            except OSError as error:
                return f"your own host; {node.ssh} does not accept connections ({error.strerror or error})"

        return fan_out(one, self._known(), HOSTS_AT_ONCE)

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        there = {machine.name: machine for machine in found}
        ways = self._ways
        changes = []
        for name in names:
            if name not in there:
                changes.append(Change(name, Action.ADOPT, because=str(ways[name])))
            elif there[name].state is not MachineState.RUNNING:
                changes.append(Change(name, Action.AWAIT_MACHINE, because=there[name].word))
        return changes

    def provision(self, changes: Sequence[Change]) -> None:
        """Do nothing: the machines are yours. :meth:`wait` logs in to the new ones."""

    # -- meeting them ------------------------------------------------------------------------------------------

    def wait(self, names: Sequence[str]) -> list[Node]:
        """Wait for the hosts that were met before, and log in to the new ones.

        A new one has to be there: a wrong address would be waited for in vain.
        """
        known = self._known()
        with Progress() as progress:

            def one(name: str) -> Node:
                if name in self._met:
                    return self._met.pop(name)
                if name in known:
                    return self._wait_for(name, known[name], progress)
                try:
                    return self._meet(name, None)
                except HostUnreachable as error:
                    if error.code is not Code.LOGIN_NOT_YET:
                        raise
                return self._wait_for(name, None, progress)  # it starts: that passes

            return list(fan_out(one, {name: name for name in names}, HOSTS_AT_ONCE).values())

    def _wait_for(self, name: str, known: Node | None, progress: Progress) -> Node:
        started = time.monotonic()
        met: list[Node] = []
        starting: list[str] = []

        def look() -> tuple[bool, str]:
            try:
                met.append(self._meet(name, known))
                return True, ""
            except LoginRefused:
                raise
            except HostUnreachable as error:
                seen = error.seen or error.what
                # An sshd that has refused several logins of ours may answer nothing for a while (PerSourcePenalties).
                if error.code is Code.LOGIN_NOT_YET and not (starting and NO_GREETING in seen):
                    starting[:] = [seen]
                elif starting:
                    seen = f"{starting[0]}; now: {seen}"
                progress.show(f"{name}: no response for {time.monotonic() - started:.0f} s ({seen})")
                return False, seen

        login = self._ways[name].login
        try:
            wait_for(
                f"{name} responds over SSH",
                look,
                timeout_s=self._book.params.wait_timeout,
                where=f"{name} ({login})",
                next="start the host yourself, then run again",
                first_s=self._first_s,
                slowest_s=self._slowest_s,
                code=Code.HOST_OFF,
            )
        except WaitTimeout as error:
            if starting:
                error.code = Code.LOGIN_NOT_YET
                error.next = (
                    "the host is slow to boot: run systemctl list-jobs on its console, or increase wait_timeout"
                )
            raise
        return met[0]

    def _meet(self, name: str, known: Node | None) -> Node:
        """Log in to a host, once, and ask for what the phases need to know.

        Args:
            name: Its name.
            known: What the inventory has of it.

        Raises:
            HostUnreachable: It does not answer.
            LoginRefused: It does not take the key.
            WorldError: Its user may not become root, or its address among the nodes is unknown.
        """
        way = self._ways[name]
        login = way.login
        same = (
            known is not None and (known.ssh, known.user) == (login.end, login.user) and self._book.cluster.pins(known)
        )
        with self._gateway(way.jump, known.jump if known is not None else None) as (jump, by):
            key = known.host_key if known is not None and same else self._first_contact(name, login, by)
            node = Node(name, "", "", login.end.host, login.end, key, user=login.user, jump=jump, tunnel=True)
            with self._logged_in(node, self._identities(way, name, known)) as host:
                about = self._ask(host, login)
                node = replace(node, identity=host.identity)
        private = self._private_address(name, login, about, known)
        return replace(node, id=about.id[:12], private_address=private)

    @staticmethod
    def _identities(way: Route, name: str, known: Node | Jump | None) -> list[Identity]:
        """Return the keys to try; first the one that was accepted before."""
        found = identities_of(way, name)
        return sorted(found, key=lambda each: known is None or each != known.identity)

    @contextlib.contextmanager
    def _logged_in(self, node: Node, identities: Sequence[Identity] = ()) -> Iterator[Host]:
        """Yield a host that is known by the node's own pins: the inventory has none of it yet."""
        with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
            pins = Path(folder, "known_hosts")
            write_private(pins, self._book.cluster.pins_of(node))
            host = Host(node, self._book.cluster, self._book.transcript, pins, identities=identities)
            try:
                yield host
            except LoginRefused as error:
                if error.code is not Code.LOGIN_REFUSED or not all(each.own for each in identities or [node.identity]):
                    raise
                by = f"-o ProxyJump={node.jump.user}@{node.jump.ssh} " if node.jump is not None else ""
                error.next = (
                    f"ssh-copy-id {by}-i {self._book.cluster.key_file}.pub -p {node.ssh.port} "
                    f"{node.user}@{node.ssh.host}; or set ssh_key_file to another key"
                )
                raise
            finally:
                host.close()

    @contextlib.contextmanager
    def _gateway(self, way: Route | None, known: Jump | None) -> Iterator[tuple[Jump | None, Any]]:
        """Yield a jump host, and its open transport; twice None where there is none.

        Args:
            way: The way to it.
            known: What the inventory has of it.
        """
        if way is None:
            yield None, None
            return
        login = way.login
        with self._gateway(way.jump, known.jump if known is not None else None) as (further, by):
            if (
                known is not None
                and (known.ssh, known.user) == (login.end, login.user)
                and self._book.cluster.pins(known)
            ):
                key = known.host_key
            else:
                key = self._first_contact("the jump host", login, by)
            node = Node("the jump host", "", "", login.end.host, login.end, key, user=login.user, jump=further)
            with self._logged_in(node, self._identities(way, "the jump host", known)) as host:
                transport = host.connection().transport
                yield Jump(login.end, key, login.user, host.identity, further), transport

    def _first_contact(self, name: str, login: Login, by: Any) -> str:
        try:
            return scan_host_key(login.end, by=by)
        except LoginRefused:
            raise
        except HostUnreachable as error:
            error.what = f"{name} does not respond over SSH"
            if error.code is not Code.LOGIN_NOT_YET:
                error.code = Code.JUMP_OR_ADDRESS_WRONG
            error.where = f"{name} ({login})"
            error.next = (
                f"test the connection: ssh -p {login.end.port} {login.user}@{login.end.host}; "
                "if the address is wrong, correct hosts or "
                f"ssh_jump{', or the entry in ' + self._book.params.ssh_config if self._book.params.ssh_config else ''}"
            )
            raise

    def _ask(self, host: Host, login: Login) -> HostInfo:
        about = host.ask(ABOUT)
        if not about.id:
            raise WorldError(
                f"{host.name} has no machine ID",
                where=f"{host.name}: /etc/machine-id",
                wanted="a Linux system with systemd",
                seen="nothing",
                next="on that host, as root: systemd-machine-id-setup",
                code=Code.MACHINE_ID_MISSING,
            )
        return about

    def _private_address(self, name: str, login: Login, about: HostInfo, known: Node | None) -> str:
        """Return the address at which the other nodes reach a host.

        It is what the parameters say, else what it was, else the address it is known by, else what it sends from.
        """
        asked = dict(entry.split("=") for entry in self._book.params.private_addresses)
        has = about.has
        if name in asked:
            return str(asked[name])  # the preflight tells when the host does not have it
        candidates = [known.private_address if known is not None else "", *_addresses(login.end.host), *about.source]
        found = next((candidate for candidate in candidates if candidate in has), None)
        if found is None:
            raise WorldError(
                f"cannot determine the address that the other nodes should use to reach {name}",
                where=f"{name} ({login})",
                wanted="an IPv4 address of the host that is either given in the parameters or used as its source address",
                seen=", ".join(has) or "no IPv4 address",
                next=f"set private_addresses: [{name}=ADDRESS] in the parameters",
                code=Code.ADDRESS_UNKNOWN,
            )
        return found

    # -- the end -----------------------------------------------------------------------------------------------

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        """Return nothing: the hosts are yours."""
        return []

    def remove(self, names: Sequence[str]) -> None:
        """Do nothing: the hosts are yours."""

    def doomed(self) -> list[str]:
        """Return nothing: the hosts stay. But they are not forgotten while the cluster runs on them.

        Raises:
            OutOfOrder: 90 has not taken the book off them.
        """

        def one(node: Node) -> bool:
            with self._logged_in(node) as host:
                return host.run(sh("ls -d @{ours} 2>/dev/null | grep -q .", ours=_OURS), check=False).ok

        try:
            carrying = [name for name, carries in fan_out(one, self._known(), HOSTS_AT_ONCE).items() if carries]
        except (HostUnreachable, WaitTimeout) as error:
            error.next = f"start the host; if it is permanently lost: rm -r {self._book.cluster.folder}"
            raise
        if carrying:
            raise OutOfOrder(
                f"the cluster is still installed on {', '.join(carrying)}; run notebook 90 first",
                where=", ".join(carrying),
                wanted="hosts from which the cluster has been removed, because notebook 91 only deletes the local files needed to reach them",
                seen=f"{' or '.join(_OURS)} exists",
                next="swarmbook destroy PARAMS",
                code=Code.CLUSTER_STILL_THERE,
            )
        return []

    def destroy(self) -> list[str]:
        self.doomed()
        return []


def _addresses(host: str) -> list[str]:
    """Return the IPv4 addresses to which a name leads from here."""
    with contextlib.suppress(OSError):
        return list(dict.fromkeys(str(info[4][0]) for info in socket.getaddrinfo(host, None, socket.AF_INET)))
    return []
