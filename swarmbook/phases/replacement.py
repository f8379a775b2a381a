"""Phase 23: discard a machine, so that a new one can take its name."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.agent_tokens import (
    agent_token_file,
    nodes_with_tokens,
    plan_revocations,
    revoke_agent_token,
)
from swarmbook.components.consul.api import api
from swarmbook.components.consul.tokens import list_tokens
from swarmbook.components.galera.doomed_data import saved_data_on_machines
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member, member_probe
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.state import list_nodes
from swarmbook.docker.types import SwarmNode
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, equal
from swarmbook.model.health import Role
from swarmbook.params import Params
from swarmbook.providers import provider_for

__all__ = ["Others", "discard"]


@dataclass(frozen=True)
class Others:
    """The machines to discard, and the state of the rest of the cluster.

    Args:
        parts: The resources and saved data of the discarded machines, as pairs of node and resource.
        members: The Galera members on the other nodes.
        managers: Whether each manager is ready, by name.
        with_token: The discarded nodes whose token is still in Consul or in the cluster's folder.
        consul_server: Another node whose Consul server has a leader; empty if there is none.
    """

    parts: tuple[tuple[str, str], ...] = ()
    members: Mapping[str, Member] = field(default_factory=dict)
    managers: Mapping[str, bool] = field(default_factory=dict)
    with_token: frozenset[str] = frozenset()
    consul_server: str = ""


def _parts(book: Book, names: Sequence[str]) -> tuple[tuple[str, str], ...]:
    resources = provider_for(book).parts(names)
    return (*resources, *saved_data_on_machines(book, {node for node, _ in resources}))


def _working_consul_server(book: Book, nodes: Sequence[SwarmNode]) -> str:
    servers = {node.name for node in nodes if node.labels.get("consul") == "server"}
    return next((name for name in book.params.nodes if name in servers and api(book, name).leader()), "")


class DiscardMachines(Step[Others, Params]):
    """Remove the machines and Consul tokens of the nodes in ``replace``.

    Notebooks 01 to 08 create new machines with the same names.

    Raises:
        UsageError: A name in ``replace`` is not a node.
        WorldError: The other nodes have no majority of Synced members, or of ready managers.
        ConfirmationMissing: The parameter ``confirm`` is not ``CANCEL``.
    """

    name = "machine removal"

    def hosts(self, book: Book) -> int:
        return len(book.params.replace)

    def observe(self, book: Book) -> Others:
        names = book.params.replace
        unknown = [name for name in names if name not in book.params.nodes]
        if unknown:
            raise UsageError(
                f"unknown node: {', '.join(unknown)}",
                where="replace",
                wanted=f"one or more of {', '.join(book.params.nodes)}",
                next="swarmbook replace PARAMS NODE",
                code=Code.NODE_UNKNOWN,
            )
        if not names:
            return Others()
        remaining = [name for name in book.params.nodes if name not in names]
        if not remaining:
            return Others(_parts(book, names))
        # Stop using the discarded nodes. The remaining nodes keep the cluster's lock while the machines are removed.
        book.fleet.remove_hosts(names)
        others = book.over(remaining)
        try:
            nodes = list_nodes(others, require_swarm(others))
            members = others.fleet.each(
                lambda host: host.ask(member_probe(others.params, host.name, port=False)),
                [name for name in book.params.members() if name in others.params.nodes],
            )
            # A replacement may be the repair of Consul, so it must work without a leader. Notebook 04 then deletes the
            # old token.
            server = _working_consul_server(others, nodes)
            in_consul = nodes_with_tokens(list_tokens(others, server) if server else ())
        finally:
            others.close()
        managers = {node.name: node.state == "ready" for node in nodes if node.role is Role.MANAGER}
        with_token = frozenset(name for name in names if name in in_consul or agent_token_file(book, name).exists())
        return Others(_parts(book, names), members, managers, with_token=with_token, consul_server=server)

    def want(self, book: Book, seen: Others) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Others) -> list[Change]:
        revocations = plan_revocations(seen.with_token)
        if not seen.parts:
            return revocations
        if not any(member.synced for member in seen.members.values()):
            raise WorldError(
                f"replacing {', '.join(wanted.replace)} would leave no Synced member",
                where=", ".join(seen.members) or "the other nodes",
                wanted="a Synced member on another node",
                seen="; ".join(f"{name}: {member.state}" for name, member in seen.members.items()) or "none",
                next="swarmbook status PARAMS",
                code=Code.MEMBERS_NOT_SYNCED,
            )
        ready = [name for name, is_ready in seen.managers.items() if is_ready and name not in wanted.replace]
        if len(ready) * 2 <= len(seen.managers):
            raise WorldError(
                f"the swarm would lose quorum without {', '.join(wanted.replace)}",
                where="swarm",
                wanted=f"more than half of the {len(seen.managers)} managers ready on other nodes",
                seen=f"ready: {', '.join(ready) or 'none'}",
                next="replace fewer nodes at a time, or bring the other managers back first; to list them: swarmbook status PARAMS",
            )
        synced = [member.wsrep.size for member in seen.members.values() if member.synced and member.wsrep]
        replaced = [name for name in wanted.replace if name in wanted.members()]
        # Deleting a machine looks like a member failure to Galera, so the remaining members must be a majority.
        # Stopping the member cleanly first avoids this, because it then no longer counts towards the quorum.
        if replaced and len(synced) * 2 <= max(synced):
            services = " ".join(f"{service_name(wanted, name)}=0" for name in replaced)
            manager = next((name for name in seen.managers if name not in wanted.replace), "MANAGER")
            raise WorldError(
                f"the database would lose quorum without {', '.join(replaced)}; nothing was removed",
                where=wanted.mariadb_cluster_name,
                wanted=f"more than half of the {max(synced)} members Synced on other nodes",
                seen=f"{len(synced)} Synced",
                next=f"stop the members first: swarmbook ssh {manager} docker service scale {services}; then run again",
                code=Code.MEMBERS_NOT_SYNCED,
            )
        removals = [Change(name, Action.REMOVE, name=thing, word=Word.CANCEL) for name, thing in seen.parts]
        return [*revocations, *removals]

    def apply(self, book: Book, wanted: Params, seen: Others, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            # Revoke first. Once the machine is gone, any run may create the new machine and give it the stored token.
            for change in todo.take(Action.REMOVE_TOKEN):
                consul = api(book, seen.consul_server) if seen.consul_server else None
                revoke_agent_token(book, consul, change.host)
            provider_for(book).remove(sorted({change.host for change in todo.take(Action.REMOVE)}))

    def verify(self, wanted: Params, seen: Others) -> list[Check]:
        left = {name: [thing for node, thing in seen.parts if node == name] for name in wanted.replace}
        return [
            equal(name, "remaining resources of the old machine", "nothing", ", ".join(things) or "nothing")
            for name, things in left.items()
        ]

    def forecast(self, ahead: Forecast, seen: Others, changes: list[Change]) -> None:
        ahead.revoked |= seen.with_token
        ahead.deleted |= {change.host for change in changes if change.action is Action.REMOVE}
        ahead.absent |= ahead.deleted


discard = DiscardMachines()
