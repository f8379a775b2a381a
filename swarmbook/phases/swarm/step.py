"""Form the swarm, and promote its managers."""

import contextlib
from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, ForeignData, WaitTimeout, WorldError
from swarmbook.base.secrets import register
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.host.ownership import claim_node_script, record_new_swarm
from swarmbook.components.swarm.autolock import configure_autolock
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE, LocalSwarmState
from swarmbook.components.swarm.state import LEFT_OUT_LABEL, NEW_JOIN_TOKENS, Swarm, is_excluded, is_not_ready, observe
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.model.health import Role
from swarmbook.model.subnets import Networks, refuse_conflict
from swarmbook.params import Params
from swarmbook.phases.swarm.verify import swarm_checks
from swarmbook.ssh.commands import Script, lines, main_command, sh

_MANAGER_PORT = 2377
#: The nodes' heartbeat period, in seconds. A node that misses three heartbeats counts as down, and the swarm restarts
#: all of its containers, including the database. Docker's default of 5 s is too short for a busy computer. Slower
#: detection costs nothing here, because no service moves to another node.
_HEARTBEAT_S = 20
#: Docker's defaults. swarmbook overrides a setting only if it is still at its default, so an operator's value is kept.
_DEFAULT_HEARTBEAT_S = 5
_DEFAULT_CERTIFICATE_DAYS = 90
#: Seconds between the leader's heartbeats to the other managers.
_RAFT_TICK_S = 1.0


class Form(Step[Swarm, Params]):
    """Form the swarm: the first manager initialises, the others join.

    Raises:
        ForeignData: A node belongs to another swarm.
        UsageError: The swarm's address pool overlaps a network that a node has a route to.
        WorldError: A manager would have to be demoted.
    """

    def observe(self, book: Book) -> Swarm:
        return observe(book)

    def want(self, book: Book, seen: Swarm) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Swarm) -> list[Change]:
        changes = []
        managers = wanted.managers()
        if not seen.id:
            networks = {name: Networks(local.routes) for name, local in seen.local.items()}
            refuse_conflict("swarm_address_pool", wanted.subnets(), networks)
            changes.append(Change(managers[0], Action.INIT_SWARM))
        for name in wanted.nodes:
            role = Role.MANAGER if name in managers else Role.WORKER
            node = seen.node(name)
            label = Change(name, Action.LABEL, label=f"name={name}")
            if node is None:
                if seen.id or name != managers[0]:
                    changes.append(Change(name, Action.JOIN_SWARM, role=role.value))
                changes.append(label)
                continue
            if (node.role, role) == (Role.WORKER, Role.MANAGER):
                changes.append(Change(name, Action.PROMOTE))
            elif (node.role, role) == (Role.MANAGER, Role.WORKER):
                raise WorldError(
                    f"{name} is a manager, but the parameters define it as a worker",
                    where=name,
                    wanted=f"managers: {', '.join(managers)}",
                    seen=f"{name}: manager",
                    next=(
                        "restore the previous value of swarm_managers; "
                        "or, to remove the node's Consul server and demote the node: swarmbook scale PARAMS"
                    ),
                )
            if node.labels.get("name") != name:
                if seen.local[name].foreign:
                    raise _foreign_swarm_error(name, node.id)
                changes.append(label)
            if seen.local[name].foreign or seen.local[name].unrecorded:
                changes.append(Change(name, Action.RECORD_SWARM))
            if LEFT_OUT_LABEL in node.labels:
                changes.append(Change(name, Action.TAKE_BACK, node_id=node.id))
            # The node's engine responds, so "not ready" only means that the node is reconnecting, for example after the
            # loss of a manager.
            if is_not_ready(node):
                changes.append(Change(name, Action.AWAIT_NODE, because=node.state))
        if seen.id and seen.heartbeat_s == _DEFAULT_HEARTBEAT_S:
            changes.append(Change("cluster", Action.HEARTBEAT, seconds=_HEARTBEAT_S))
        # Swarm renews a certificate while at least a fifth of its lifetime remains, so a node can stay switched off for
        # that long.
        has_default = any(each.certificate_days == _DEFAULT_CERTIFICATE_DAYS for each in seen.local.values())
        if wanted.certificate_days > 365 and (has_default or not seen.id) and not wanted.without:
            changes.append(Change("cluster", Action.SWARM_CERTIFICATE_DAYS, days=wanted.certificate_days))
        # Keep autolock on if an operator enabled it manually and holds the key.
        if wanted.swarm_autolock and not (seen.autolock and seen.unlock_key_saved):
            changes.append(Change("cluster", Action.AUTOLOCK, state="on"))
        elif not wanted.swarm_autolock and seen.autolock and seen.unlock_key_saved:
            changes.append(Change("cluster", Action.AUTOLOCK, state="off"))
        # A rebuilt machine joins as a new node. Its old entry would count as a lost manager forever, and Raft breaks
        # when two members share an address. The old entry is therefore removed first, even if it is not down yet.
        return [*_plan_stale_node_removal(wanted, seen), *changes, *_plan_drains(wanted, seen)]

    def apply(self, book: Book, wanted: Params, seen: Swarm, changes: list[Change]) -> Swarm:
        address = {node.name: node.private_address for node in book.nodes}
        with Todo(changes) as todo:
            new = []
            for change in todo.take(Action.INIT_SWARM):
                book.fleet[change.host].run(
                    record_new_swarm(book.cluster.name, _init_script(address[change.host], wanted.swarm_address_pool))
                )
                new.append(change.host)
            leader = _ready_manager(wanted, seen)
            removals = [_remove_node_script(change) for change in todo.take(Action.FORGET)]
            if removals:
                book.fleet[leader].run(lines(sh("set -e"), *removals))
            joins = todo.take(Action.JOIN_SWARM)
            if claimed := [change.host for change in (*todo.take(Action.RECORD_SWARM), *joins)]:
                record = claim_node_script(
                    book.cluster.name, seen.id or book.fleet[leader].ask(LOCAL_SWARM_STATE).swarm
                )
                book.fleet.each(lambda host: host.run(record), claimed)
            if joins:
                _join_all(book, joins, address, leader)
                book.fleet[leader].run(NEW_JOIN_TOKENS)
                new += [change.host for change in joins]
                if joins[-1].role == Role.MANAGER.value:
                    _wait_for_heartbeat(book, joins[-1].host)
            ids = {name: local.id for name, local in seen.local.items()}
            ids |= {
                name: local.id for name, local in book.fleet.each(lambda host: host.ask(LOCAL_SWARM_STATE), new).items()
            }
            script: list[Script] = [sh("set -e")]
            for change in todo.take(Action.PROMOTE):
                script.append(sh("docker node promote @{id}", id=ids[change.host]))
            for change in todo.take(Action.LEAVE_OUT):
                script.append(
                    sh(
                        "docker node update --availability drain --label-add @{mark}=yes @{id}",
                        mark=LEFT_OUT_LABEL,
                        id=change.node_id,
                    )
                )
            for change in todo.take(Action.TAKE_BACK):
                # Keep this command out of the script, which may be repeated: a label can be removed only once.
                run_update(
                    book.fleet[leader],
                    sh(
                        "docker node update --availability active --label-rm @{mark} @{id}",
                        mark=LEFT_OUT_LABEL,
                        id=change.node_id,
                    ),
                )
            for change in todo.take(Action.LABEL):
                label = change.label
                script.append(sh("docker node update --label-add @{label} @{id}", label=label, id=ids[change.host]))
            for change in todo.take(Action.HEARTBEAT):
                script.append(
                    sh("docker swarm update --dispatcher-heartbeat @{period}s >/dev/null", period=change.seconds)
                )
            if todo.take(Action.SWARM_CERTIFICATE_DAYS):
                # Rotate the CA, because only a rotation replaces the existing 90-day certificates. The command waits
                # for every node.
                hours = 24 * wanted.certificate_days
                script.append(sh("docker swarm ca --rotate --quiet --cert-expiry @{hours}h >/dev/null", hours=hours))
            if script[1:]:
                run_update(book.fleet[leader], lines(*script))
            todo.take(Action.AWAIT_NODE)
            for change in todo.take(Action.AUTOLOCK):
                configure_autolock(book, leader, change.state == "on")
        return _wait_until_ready(book)

    def verify(self, wanted: Params, seen: Swarm) -> list[Check]:
        return swarm_checks(wanted, seen)

    def assume(self, ahead: Forecast, params: Params, seen: Swarm | None) -> Swarm:
        known = seen or Swarm({})
        return replace(known, local={name: known.local.get(name, LocalSwarmState()) for name in params.nodes})

    def forecast(self, ahead: Forecast, seen: Swarm, changes: list[Change]) -> None:
        joining = [c for c in changes if c.action in (Action.INIT_SWARM, Action.JOIN_SWARM)]
        ahead.absent |= {change.host for change in joining}
        ahead.managers |= {
            name for name in seen.local if (node := seen.node(name)) is not None and node.role is Role.MANAGER
        }
        ahead.managers |= {
            change.host
            for change in changes
            if change.action in (Action.INIT_SWARM, Action.PROMOTE)
            or (change.action is Action.JOIN_SWARM and change.role == Role.MANAGER.value)
        }


form = Form()


def _foreign_swarm_error(name: str, node_id: str) -> ForeignData:
    return ForeignData(
        f"{name} is in a swarm that swarmbook did not create; the swarm was not changed",
        where=name,
        wanted=f"no swarm, or a swarm in which the node has the label name={name}",
        seen="a swarm without that label",
        next=f"to leave that swarm: swarmbook ssh {name} docker swarm leave --force; to dedicate it to this cluster, "
        f"run on a manager: docker node update --label-add name={name} {node_id}",
        code=Code.ENGINE_IN_A_SWARM,
    )


def _plan_stale_node_removal(params: Params, swarm: Swarm) -> list[Change]:
    current_ids = {local.id for local in swarm.local.values()}
    changes = []
    for node in swarm.nodes.values():
        name = node.name
        if name in params.nodes and node.id not in current_ids:
            changes.append(Change(name, Action.FORGET, node_id=node.id, role=node.role.value))
    return changes


def _plan_drains(params: Params, swarm: Swarm) -> list[Change]:
    """Plan to drain the nodes that ``--without`` excludes from this run.

    Otherwise the swarm would wait for those nodes in the middle of an update.
    """
    return [
        Change(node.name, Action.LEAVE_OUT, node_id=node.id)
        for node in swarm.nodes.values()
        if is_excluded(params, node) and node.availability == "active"
    ]


def _remove_node_script(change: Change) -> Script:
    id = change.node_id
    role = change.role
    demote = sh("docker node demote @{id}", id=id) if role == Role.MANAGER.value else sh("true")
    return lines(demote, sh("docker node rm --force @{id}", id=id))


def _init_script(address: str, pool: str) -> Script:
    init = sh(
        "docker swarm init --advertise-addr @{own} --data-path-addr @{own} --listen-addr @{listen} "
        "--default-addr-pool @{pool} --default-addr-pool-mask-length 24 --dispatcher-heartbeat @{heartbeat}s >/dev/null",
        own=address,
        listen=f"{address}:{_MANAGER_PORT}",
        pool=pool,
        heartbeat=str(_HEARTBEAT_S),
    )
    return main_command(init, is_emphasized=True)


def _ready_manager(params: Params, swarm: Swarm) -> str:
    if not swarm.id:
        return params.managers()[0]
    ready = (
        name
        for name in params.nodes
        if (node := swarm.node(name)) and node.role is Role.MANAGER and node.state == "ready"
    )
    return next(ready)


def _join_all(book: Book, joins: list[Change], address: Mapping[str, str], leader: str) -> None:
    tokens = book.engine(leader).join_tokens(shown_roles=sorted({change.role for change in joins}))
    remote = f"{address[leader]}:{_MANAGER_PORT}"
    by_role = {role: [c.host for c in joins if c.role == role.value] for role in Role}
    # Managers join one at a time, because each changes the Raft group: two concurrent joins took up to twice as long.
    # Workers join concurrently.
    for name in by_role[Role.MANAGER]:
        _join(book, name, address=address[name], remote=remote, token=tokens.manager)
    workers = by_role[Role.WORKER]
    book.fleet.each(
        lambda host: _join(book, host.name, address=address[host.name], remote=remote, token=tokens.worker), workers
    )


def _wait_for_heartbeat(book: Book, manager: str) -> None:
    """Wait for the Raft heartbeat that tells a new manager which node is the leader.

    A request that arrives before that heartbeat blocks for a whole second (``LeaderConn`` in swarmkit's raft.go), so
    each attempt has a short timeout.
    """
    engine = book.engine(manager)

    def knows_leader() -> tuple[bool, str]:
        try:
            return engine.reaches_leader(0.1), ""
        except EngineUnavailable:
            return False, "no answer"

    # Ignore a timeout, because the caller later waits for all nodes, including this manager.
    with contextlib.suppress(WaitTimeout):
        wait_for(f"{manager} reports a leader", knows_leader, timeout_s=_RAFT_TICK_S, slowest_s=0.05)


def _join(book: Book, name: str, address: str, remote: str, token: str) -> None:
    """Join a node to the swarm through the engine's API.

    On a command line, every user on the node could read the join token.
    """
    register(token)
    listen = f"{address}:{_MANAGER_PORT}"
    with doing(name, "docker swarm join"):
        book.engine(name).join_swarm(remote, token, listen=listen, advertise=address)


def _wait_until_ready(book: Book) -> Swarm:
    def all_ready() -> tuple[bool, Swarm | str]:
        swarm = observe(book, fresh=True)
        missing = [
            f"{node.name}: {node.state} {node.manager}"
            for node in swarm.nodes.values()
            if not is_excluded(book.params, node) and is_not_ready(node)
        ]
        return not missing, "; ".join(missing) or swarm

    found = wait_for(
        "every node is ready",
        all_ready,
        timeout_s=book.params.wait_timeout,
        where="swarm",
        next="swarmbook status PARAMS",
        first_s=0.2,
    )
    assert isinstance(found, Swarm)
    return found
