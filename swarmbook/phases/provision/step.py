"""Create the SSH key, show the price, and create or cancel the machines."""

import contextlib
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import (
    ForeignData,
    HostUnreachable,
    OrderUncertain,
    PlanMismatch,
    SwarmbookError,
    UsageError,
    WaitTimeout,
)
from swarmbook.base.text import format_count
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.firewall.ports import AllowedSources, cluster_ports
from swarmbook.components.galera.doomed_data import saved_data_on_machines
from swarmbook.components.host.distros import guess_release, lacks_engine_package
from swarmbook.components.host.engine_data import OLDEST_ENGINE
from swarmbook.components.images.delivery import build_and_test, check_lab_images, needs_first_build
from swarmbook.components.standby.replaced_source import release_all_sources
from swarmbook.images.builder import require_builder
from swarmbook.model.change import NEW_NODE, Action, Change, Todo, Word
from swarmbook.model.checks import Check, CheckTable, Table, equal
from swarmbook.model.node import Node
from swarmbook.model.transcript import folded
from swarmbook.params import Params
from swarmbook.phases.provision.kept_password import passwords_to_keep
from swarmbook.phases.provision.shared_files import shared_files
from swarmbook.providers import costs_money, provider_for
from swarmbook.providers.base import Found, NetworkPlanner, Provider
from swarmbook.providers.generic.keys import key_checks
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import (
    derive_public_key,
    find_public_key,
    fingerprint,
    generate_key,
    import_key,
    is_usable_key,
    same_key,
)
from swarmbook.ssh.probe import Probe, line, word
from swarmbook.state.billing import record_orders

#: The IP protocol of an encrypted overlay.
_ESP_PROTOCOL = "50"
#: How long a new cloud instance may refuse logins although its SSH server runs, in seconds.
_FIRST_LOGIN_TIMEOUT_S = 60


@dataclass(frozen=True)
class SshKeyState:
    """The state of the cluster's SSH key.

    Args:
        owner_only: Whether only its owner can read it.
        needed: Whether any login uses the key.
        host_login_checks: Checks of the keys that log in to the user's own hosts.
    """

    exists: bool
    owner_only: bool = False
    needed: bool = True
    host_login_checks: tuple[Check, ...] = ()


class ProvideSshKey(Step[SshKeyState, str]):
    """Use the SSH key in ``ssh_key_file``, or generate a key for the cluster.

    No key is generated if the user's own hosts accept other keys.

    Raises:
        UsageError: The configured key is unusable, or a host has no known key.
        WorldError: No ssh-agent is running, or the agent does not hold a configured key.
        ForeignData: The cluster already has a different key.
    """

    name = "SSH key"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return 0

    def observe(self, book: Book) -> SshKeyState:
        file = book.cluster.key_file
        exists = file.exists()
        source = _key_to_import(book)
        if source is not None:
            source_key = derive_public_key(source)
            if exists and not same_key(source_key, derive_public_key(file)):
                raise ForeignData(
                    "the cluster already has a different SSH key",
                    where=str(file),
                    wanted=f"the key of {source}, {fingerprint(source_key)}",
                    seen=fingerprint(derive_public_key(file)),
                    next="leave ssh_key_file empty to use the existing key, which the nodes already accept",
                )
        elif not exists and any(node.identity.own for node in book.cluster.nodes):
            raise HostUnreachable(
                "the cluster's SSH key is missing, and its nodes would not accept a new key",
                where=str(file),
                next="restore the key file from a copy; or, to delete the cluster: swarmbook cancel PARAMS",
                code=Code.KEY_GONE,
            )
        keys = key_checks(book) if book.params.provider == "generic" else []
        return SshKeyState(
            exists, exists and file.stat().st_mode & 0o077 == 0, source is not None or not keys, tuple(keys)
        )

    def want(self, book: Book, seen: SshKeyState) -> str:
        return str(_key_to_import(book) or "")

    def plan(self, wanted: str, seen: SshKeyState) -> list[Change]:
        if seen.exists or not seen.needed:
            return []
        return [Change("here", Action.TAKE_KEY, path=wanted) if wanted else Change("here", Action.GENERATE_KEY)]

    def apply(self, book: Book, wanted: str, seen: SshKeyState, changes: list[Change]) -> None:
        comment = f"swarmbook-{book.cluster.name}"
        with Todo(changes) as todo:
            for change in todo.take(Action.TAKE_KEY):
                import_key(Path(change.path), book.cluster.key_file, comment)
            for _ in todo.take(Action.GENERATE_KEY):
                generate_key(book.cluster.key_file, comment)

    def verify(self, wanted: str, seen: SshKeyState) -> list[Check]:
        readers = "its owner" if seen.owner_only else "other users as well"
        own = [equal("here", "read access to the private key", "its owner", readers)] if seen.needed else []
        return [*own, *seen.host_login_checks]


def _key_to_import(book: Book) -> Path | None:
    """Return the path of the key to import. A relative path is resolved against the project directory.

    Return None for a key that is only usable through an ssh-agent.
    """
    p = book.params
    path = book.cluster.root / Path(p.ssh_key_file).expanduser() if p.ssh_key_file else None
    uses_agent = p.provider == "generic" and p.ssh_agent
    return None if path is not None and uses_agent and not is_usable_key(path) and find_public_key(path) else path


key = ProvideSshKey()


@look(hosts=0)
def price(book: Book) -> Table:
    """Show the machines' specifications and prices before anything is ordered."""
    offers = provider_for(book).offers(book.params.nodes)
    monthly = any(o.monthly_cost for o in offers)
    costs = [o.monthly_cost if monthly else o.hourly_cost for o in offers]
    digits = 2 if monthly else 3
    rows = [[o.name, o.what, f"{cost:.{digits}f}" if o.priced else "not known"] for o, cost in zip(offers, costs)]
    known = all(o.priced for o in offers)
    total = ["all", format_count(len(offers), "machine"), f"{sum(costs):.{digits}f}" if known else "not known"]
    return Table(["node", "machine", "per month" if monthly else "per hour"], [*rows, total])


@dataclass(frozen=True)
class MachinesState:
    """The observed state of the machines.

    Args:
        reported: The machines that the provider reports.
        expected_inventory: Empty while a machine is missing or stopped.
    """

    reported: tuple[Found, ...]
    inventory: tuple[Node, ...]
    expected_inventory: tuple[Node, ...] = ()
    pinned_host_keys: str = ""


@dataclass(frozen=True)
class DesiredMachines:
    """The nodes that should run, the changes that the provider would make, and the function that pins a host key."""

    names: tuple[str, ...]
    changes: tuple[Change, ...]
    known_hosts_line: Callable[[Node], str]


class ProvideMachines(Step[MachinesState, DesiredMachines]):
    """Start every machine that the parameters list, and write the inventory.

    Raises:
        ConfirmationMissing: Machines cost money, and the parameter ``confirm`` is not ``ORDER``.
    """

    name = "machines"
    _locks_nodes = False
    asks_nodes = False

    def observe(self, book: Book) -> MachinesState:
        book.cluster.refuse_removal(book.params.nodes)
        provider = provider_for(book)
        found = tuple(provider.machines())
        missing = provider.plan(book.params.nodes, found)
        nodes = () if missing else tuple(provider.wait(book.params.nodes))
        return MachinesState(found, tuple(book.cluster.nodes), nodes, book.cluster.read_known_hosts())

    def want(self, book: Book, seen: MachinesState) -> DesiredMachines:
        provider = provider_for(book)
        changes = provider.plan(book.params.nodes, seen.reported)
        if isinstance(provider, NetworkPlanner):
            changes = [*provider.plan_network(changes, _traffic_between_nodes(book.params)), *changes]
        if costs_money(book.params) and any(change.action in NEW_NODE for change in changes):
            prices = {offer.name: offer.price for offer in provider.offers(book.params.nodes)}
            changes = [
                replace(change, things=(*change.things, prices[change.host]), word=Word.ORDER)
                if change.action in NEW_NODE
                else change
                for change in changes
            ]
        return DesiredMachines(tuple(book.params.nodes), tuple(changes), book.cluster.known_hosts_line)

    def plan(self, wanted: DesiredMachines, seen: MachinesState) -> list[Change]:
        changes = list(wanted.changes)
        known = {node.name: node for node in seen.inventory}
        for node in seen.expected_inventory:
            # A machine that was restarted outside swarmbook is published on new ports, and a key file may have been
            # edited.
            if known.get(node.name) != node:
                changes.append(Change(node.name, Action.INVENTORY))
            elif wanted.known_hosts_line(node) not in seen.pinned_host_keys:
                changes.append(Change(node.name, Action.PIN))
        return changes

    def apply(self, book: Book, wanted: DesiredMachines, seen: MachinesState, changes: list[Change]) -> None:
        provider = provider_for(book)
        if any(change.action in NEW_NODE for change in changes):
            _require_usable_machines(book, provider)
        _provision(book, provider, [c for c in changes if c.action not in (Action.INVENTORY, Action.PIN)])
        # Test the images before writing the inventory, so that the next run repeats the test if it fails.
        if book.params.provider == "lab":
            check_lab_images(book)
        nodes = provider.wait(book.params.nodes)
        # Test the logins first, so that the inventory is not overwritten with machines that refuse them.
        if not provider.logs_in:
            _verify_logins(book, [node for node in nodes if node not in seen.inventory])
        book.cluster.save_nodes(nodes, provider.name)
        book.reconnect()  # a restarted machine may have another address

    def verify(self, wanted: DesiredMachines, seen: MachinesState) -> list[Check]:
        states = {machine.name: machine for machine in seen.reported}
        rows = []
        for name in wanted.names:
            machine = states.get(name)
            found = f"{machine.word}: {machine.id}, {machine.private_address}" if machine else "absent"
            rows.append(
                Check(
                    name, "machine", wanted="running", seen=found, ok=machine is not None and machine.word == "running"
                )
            )
        return rows

    def assume(self, ahead: Forecast, params: Params, seen: MachinesState | None) -> MachinesState:
        assert seen is not None
        remaining = tuple(machine for machine in seen.reported if machine.name not in ahead.deleted)
        return seen if remaining == seen.reported else replace(seen, reported=remaining, expected_inventory=())

    def forecast(self, ahead: Forecast, seen: MachinesState, changes: list[Change]) -> None:
        ahead.absent |= {change.host for change in changes if change.action in NEW_NODE}
        first_order = not seen.reported and any(change.action in NEW_NODE for change in changes)
        pending = [] if first_order else [change.host for change in changes if change.action not in NEW_NODE]
        if pending:
            ahead.unplannable_reason = (
                f"{', '.join(pending)} cannot be inspected until notebook 01 has run (swarmbook run PARAMS --only 01)"
            )


machines = ProvideMachines()


def _traffic_between_nodes(params: Params) -> list[tuple[str, int]]:
    if len(params.nodes) == 1:
        return []
    ports = [(port.protocol, port.number) for port in cluster_ports(params) if AllowedSources.NODES in port.users]
    return ports if params.overlay_encrypted == "never" else [*ports, (_ESP_PROTOCOL, 0)]


def _provision(book: Book, provider: Provider, changes: list[Change]) -> None:
    """Apply the provider's changes, and record the price of every machine that may have been ordered."""
    ordered = [change.host for change in changes if change.word is Word.ORDER]
    if ordered:
        prices = {offer.name: (offer.hourly_cost, offer.monthly_cost) for offer in provider.offers(ordered)}
        record_orders(book.cluster, prices, book.params.nodes)
    try:
        provider.provision(changes)
    except SwarmbookError as error:
        if ordered and not isinstance(error, OrderUncertain):
            with contextlib.suppress(SwarmbookError):
                record_orders(book.cluster, {}, [machine.name for machine in provider.machines()])
        raise


def _require_usable_machines(book: Book, provider: Provider) -> None:
    """Refuse to order machines that have no supported Docker package, or whose images fail to build or to self-test."""
    system = provider.system()
    architecture = provider.architecture()
    if book.params.docker_source == "system" and lacks_engine_package(guess_release(system)):
        raise UsageError(
            f"{system} has no package of Docker {OLDEST_ENGINE} or later; nothing was ordered",
            where="docker_source",
            next="set docker_source: docker, or choose Debian 13 or Ubuntu; then run again",
        )
    if needs_first_build(book):
        require_builder(architecture)
        if costs_money(book.params):
            build_and_test(book, architecture)


def _verify_logins(book: Book, nodes: Sequence[Node]) -> None:
    """Log in to new or changed machines, with the host keys that the provider reports."""

    def log_in(node: Node) -> None:
        with tempfile.NamedTemporaryFile("w", prefix="swarmbook-pins-") as pins:
            pins.write(book.cluster.known_hosts_lines(node))
            pins.flush()
            with contextlib.closing(Host(node, book.cluster, book.transcript, Path(pins.name))) as host, folded():
                host.ask(_USER_AND_KERNEL, quiet=True)

    def log_in_after_boot(node: Node) -> None:
        def try_log_in() -> tuple[bool, str]:
            try:
                log_in(node)
            except HostUnreachable as error:
                return False, error.seen or error.what
            return True, ""

        # Until a machine has booted, pam_nologin rejects every user but root.
        try:
            timeout_s = scaled(_FIRST_LOGIN_TIMEOUT_S, book.params.wait_timeout)
            wait_for(f"{node.name} accepts the login", try_log_in, timeout_s=timeout_s, first_s=2, slowest_s=10)
        except WaitTimeout:
            log_in(node)  # Log in once more, to raise the error that explains the failure.

    fan_out(
        log_in if book.params.provider == "lab" else log_in_after_boot,
        {node.name: node for node in nodes},
        MAX_CONCURRENT_HOSTS,
    )


_USER_AND_KERNEL: Probe[tuple[str, str]] = Probe(
    sh("id -un | as user; uname -sr | as kernel"),
    lambda facts: (word("".join(facts["user"])), line("".join(facts["kernel"]))[:80]),
    shown={"user": "", "kernel": ""},
)


@look()
def reach(book: Book) -> CheckTable:
    """Log in to every node over SSH, using its pinned host key."""
    logins = book.fleet.each(lambda host: host.ask(_USER_AND_KERNEL))
    expected = "with the pinned host key, as root"
    return CheckTable(
        [
            Check(name, "SSH login", wanted=expected, seen=f"{user}, {kernel}", ok=user == "root")
            for name, (user, kernel) in logins.items()
        ]
    )


@look(hosts=0)
def doomed(book: Book) -> Table:
    """List everything that notebook 91 would remove, without changing anything."""
    return Table(["will be removed"], [[thing] for thing in _removable_resources(book)])


def _removable_resources(book: Book) -> tuple[str, ...]:
    resources = provider_for(book).doomed()
    nodes = [node.name for node in book.cluster.nodes] if resources else []
    saved_data = [f"{node}'s {description}" for node, description in saved_data_on_machines(book, nodes)]
    return (*resources, *saved_data, *_describe_folder(book))


def _describe_folder(book: Book) -> list[str]:
    """Describe the cluster's folder, unless it holds only this command's lock and files that other clusters use.

    Even a run that stopped after creating the SSH key leaves a folder.
    """
    folder = book.cluster.folder
    shared = shared_files(book.cluster)
    if set(book.cluster.removable_paths(keep=shared)) <= {folder / "lock", folder / "lock.json"}:
        return []
    thing = f"folder {folder} with the cluster's keys, certificates and secrets"
    notes = "".join(f" ({password})" for password in passwords_to_keep(book.cluster, book.params))
    notes += "".join(f" ({file.relative_to(folder)} stays, because {user} uses it)" for file, user in shared.items())
    return [thing + notes]


class CancelMachines(Step[tuple[str, ...], None]):
    """Remove machines, disks, network, keys and the cluster's folder. Keep the password of any remaining backups.

    Raises:
        ConfirmationMissing: The parameter ``confirm`` is not ``CANCEL``.
        PlanMismatch: More resources exist than were approved.
    """

    name = "cancel"
    _locks_nodes = False
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return len(book.cluster.nodes)

    def observe(self, book: Book) -> tuple[str, ...]:
        return _removable_resources(book)

    def want(self, book: Book, seen: tuple[str, ...]) -> None:
        return None

    def plan(self, wanted: None, seen: tuple[str, ...]) -> list[Change]:
        return [Change("cluster", Action.REMOVE, name=thing, word=Word.CANCEL) for thing in seen]

    def apply(self, book: Book, wanted: None, seen: tuple[str, ...], changes: list[Change]) -> None:
        with Todo(changes) as todo:
            approved = {change.name for change in todo.take(Action.REMOVE)}
        # Check again, because the provider would also remove resources that were created after the approval.
        if unapproved := [thing for thing in _removable_resources(book) if thing not in approved]:
            raise PlanMismatch(
                "more resources would be removed than were approved; nothing was removed",
                where=book.cluster.name,
                seen="\n".join(unapproved),
                next="to review and approve the complete list: swarmbook cancel PARAMS",
            )
        for password in passwords_to_keep(book.cluster, book.params):
            password.save()
        provider_for(book).destroy()
        book.close()
        release_all_sources(book.cluster)
        book.cluster.remove(keep=shared_files(book.cluster))

    def verify(self, wanted: None, seen: tuple[str, ...]) -> list[Check]:
        return [equal("cluster", "remaining cluster resources", "nothing", ", ".join(seen) or "nothing")]


cancel = CancelMachines()
