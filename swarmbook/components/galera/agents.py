"""Probe the members' agents for their roles."""

import contextlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable, LoginRefused, OutOfOrder, WaitTimeout, WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.members import (
    find_process,
    member_name,
    service_name,
)
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, container_id, line, name, number

#: The port of a member's agent, reachable only on the overlay network. Must match ``swarmbook.agent.peers.PORT``.
AGENT_PORT = 9200


@dataclass(frozen=True)
class Replica:
    """The state of a standby's replica.

    Args:
        state: ``runs``, ``connects``, ``no source``, ``stopped`` or ``diverged``.
        seconds: The replication lag, if it is known.
        received: The GTID position received so far.
        error: The last connection or apply error.
    """

    state: str
    seconds: int | None = None
    received: str = ""
    error: str = ""


@dataclass(frozen=True)
class AgentStatus:
    """The status that one member's agent reports.

    Args:
        container: The member's container ID.
        writer: The member is the writer and is writable.
        reader: The member is Synced, and does not lag.
        state: Its ``wsrep_local_state_comment``.
        term: The election term, or 0 if election is disabled.
        writer_is: The writer's name, as far as this member knows.
        asked: The target of a requested switchover. None if the agent is too old to report it.
        follows: The source cluster if this cluster is a standby, or else empty.
        replica: The replica's state, if this member runs it.
        full: The server has reached ``max_connections``.
        blocked_by: The session that blocked this member's last handover, if any.
        stall: The session or fault on this member that blocks commits, if any.
        impairment: The fault or the lag that makes the member unhealthy, even if it is Synced.
        differing: Some objects whose definitions differ from those of the majority.
        uncompared: Some tables that a schema change may have given different rows on the members.
        lost_names: The serving members whose names do not resolve on this node.
        has_corrections: The member is not a stock server.
        logs_purged: Binary logs were purged in the last hour to free the disk.
        outdated: The member was in the primary component at the agent's last poll, which is too old to give a role.
        may_have_quorum: The member was in the primary component at the last poll, or it runs and did not respond.
    """

    container: str
    writer: bool = False
    reader: bool = False
    read_only: bool = True
    state: str = ""
    term: int = 0
    writer_is: str = ""
    asked: str | None = None
    follows: str = ""
    replica: Replica | None = None
    full: bool = False
    blocked_by: str = ""
    stall: str = ""
    impairment: str = ""
    differing: tuple[str, ...] = ()
    uncompared: tuple[str, ...] = ()
    lost_names: tuple[str, ...] = ()
    has_corrections: bool = True
    logs_purged: bool = False
    outdated: bool = False
    may_have_quorum: bool = False

    @property
    def role(self) -> str:
        """The member's role: ``replica``, ``writer``, ``reader`` or ``neither``."""
        if self.replica is not None:
            return "replica"
        if self.writer:
            return "writer"
        if self.reader:
            return "reader"
        return "neither"

    @property
    def serves(self) -> bool:
        """Whether the member can serve queries. A standby's member keeps the role ``replica`` without a quorum."""
        if self.role == "replica":
            return self.may_have_quorum
        return self.role != "neither"


_SCRIPT = """@!{process_lookup}
echo "$c" | as container
timeout @{seconds} nsenter --net --target "$pid" bash -c @{request} 2>/dev/null | sed -n '/^{.*}$/p' | as says"""
_REQUEST = sh(r"exec 3<>/dev/tcp/127.0.0.1/@{port} && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && cat <&3", port=AGENT_PORT)
_RESPONSE_TIMEOUT_S = 3
#: An agent's own timeout for a query. By then, it has either polled its member or reports it as unresponsive.
_POLL_TIMEOUT_S = 5
#: The longest wait for members with a quorum to elect a writer, or for a busy writer to respond.
_WRITER_TIMEOUT_S = 60
#: An agent's reason for a poll that failed because the server has not started.
_NOT_LISTENING = "the server is not listening yet"


def agent_request() -> Script:
    """Build the command that prints an agent's status as one line of JSON, in the member's container."""
    return sh("curl -s -m @{seconds} http://127.0.0.1:@{port}/", seconds=_RESPONSE_TIMEOUT_S, port=AGENT_PORT)


def agent_status_probe(params: Params, node: str, within_s: int = _RESPONSE_TIMEOUT_S) -> Probe[AgentStatus | None]:
    """Build a probe for the agent on a node. The probe returns None if no member's agent responds there in time."""
    process_lookup = find_process(service_name(params, node))
    return Probe(sh(_SCRIPT, process_lookup=process_lookup, seconds=within_s, request=_REQUEST), parse_agent_status)


def parse_agent_status(facts: Facts) -> AgentStatus | None:
    """Parse the output of :func:`agent_status_probe`, or raise ValueError if it is malformed."""
    output = "".join(facts.get("says", ())).strip()
    if not output:
        return None
    data = json.loads(output)
    writer_name = str(data["writer_is"])
    asked = data.get("asked")
    standby = data.get("standby")
    progress = dict(data.get("progress", {}))
    schema = dict(data.get("schema", {}))
    if asked is not None:
        asked = name(str(asked)) if asked else ""
    return AgentStatus(
        container=container_id("".join(facts["container"])),
        writer=data["writer"] is True,
        reader=data["reader"] is True,
        read_only=data["read_only"] is not False,
        state=line(str(data["state"])),
        term=number(str(data["term"])),
        writer_is=name(writer_name) if writer_name else "",
        asked=asked,
        follows=line(str(standby["of"])) if standby else "",
        replica=_parse_replica(standby) if standby and "state" in standby else None,
        full=data.get("full") is True,
        blocked_by=line(str(data.get("blocked_by", ""))),
        stall=line(str(progress.get("cause", ""))),
        impairment=_impairment(progress, lagging=data.get("lagging") is True),
        differing=tuple(line(str(name)) for name in schema.get("differing", ())),
        uncompared=tuple(line(str(name)) for name in schema.get("uncompared", ())),
        lost_names=tuple(name(str(member)) for member in data.get("lost_names", ())),
        has_corrections=data.get("corrections") is not False,
        logs_purged=data.get("logs_purged") is True,
        outdated=data.get("primary") is True and data.get("fresh") is False,
        may_have_quorum=data.get("primary") is True or data.get("why", "") not in ("", _NOT_LISTENING),
    )


def ask_agent(params: Params, host: Host, within_s: int = _RESPONSE_TIMEOUT_S) -> AgentStatus | None:
    """Return the status of a node's agent, or None if no member's agent responds there in time.

    On a busy node, an agent's poll can be late. The agent reports no role until the poll ends, so this waits for it.
    """
    probe = agent_status_probe(params, host.name, within_s)
    status = None

    def is_current() -> tuple[bool, None]:
        nonlocal status
        status = host.ask(probe, quiet=True)
        return status is None or not status.outdated, None

    with contextlib.suppress(WaitTimeout):
        wait_for(f"the agent on {host.name} has polled its member", is_current, timeout_s=_POLL_TIMEOUT_S, works=True)
    return status


def _impairment(progress: Mapping[str, object], *, lagging: bool) -> str:
    if fault := progress.get("fault"):
        return line(str(fault))
    return f"at least {number(str(progress['lag_s']))} s behind" if lagging else ""


def _parse_replica(standby: Mapping[str, object]) -> Replica:
    seconds = standby["seconds"]
    return Replica(
        line(str(standby["state"])),
        None if seconds is None else number(str(seconds)),
        line(str(standby["received"])),
        line(str(standby["error"])),
    )


def ask_agents(
    book: Book, *, require_all: bool = True, await_writer: bool = False, skip_unreachable: bool = False
) -> Mapping[str, AgentStatus]:
    """Return the status of each member's agent, by node.

    With ``await_writer``, a slow agent gets more time if the others report its member as the writer. With
    ``skip_unreachable``, a node that is down counts as an agent that does not respond.

    Raises:
        OutOfOrder: No agent responds, or ``require_all`` is set and at least one agent does not respond.
    """

    def ask(within_s: int, host: Host) -> AgentStatus | None:
        try:
            return ask_agent(book.params, host, within_s)
        except HostUnreachable as error:
            if isinstance(error, LoginRefused) or not skip_unreachable:
                raise
            return None

    nodes = unresponsive = list(book.ready(book.params.members()))
    statuses: dict[str, AgentStatus | None] = {}
    # Before failing, ask again with a longer timeout, so that an agent on a busy node is not reported as missing.
    for within_s in (_RESPONSE_TIMEOUT_S, min(30, book.params.wait_timeout)):
        statuses |= book.fleet.each(partial(ask, within_s), unresponsive)
        unresponsive = [name for name in nodes if statuses[name] is None]
        agents = {name: status for name, status in statuses.items() if status is not None}
        enough = bool(agents) and not (unresponsive and require_all)
        missing = [member_name(book.params, name) for name in unresponsive]
        if enough and not (await_writer and _writer_name(agents) in missing):
            break
    if enough:
        return agents
    raise OutOfOrder(
        f"no member agent responds on {', '.join(unresponsive) or 'any node'}; run notebook 07 first",
        where=", ".join(unresponsive),
        wanted="a member that runs this version's image on every node in galera_nodes",
        next="swarmbook run PARAMS --from 07",
    )


def writer_among(params: Params, agents: Mapping[str, AgentStatus]) -> str:
    """Return the writer's node according to the latest known election, or an empty string if there is none."""
    return next((node for node in agents if member_name(params, node) == _writer_name(agents)), "")


def _writer_name(agents: Mapping[str, AgentStatus]) -> str:
    newest = max(agents.values(), key=lambda status: status.term)
    return newest.writer_is if newest.term else ""


def _holds_role(elected: AgentStatus) -> bool:
    """Tell whether the elected member accepts writes, or serves as a standby's read-only writer."""
    return elected.serves if elected.follows else elected.writer


def find_writer(book: Book, *, skip_unreachable: bool = False) -> tuple[str, Mapping[str, AgentStatus]]:
    """Return the writer's node and the status of each agent that responds.

    Without the endpoint, every member accepts writes, and the first Synced one is used.
    While the members may have a quorum, this waits for a change of writer to end, or for a busy writer to respond.

    Raises:
        WorldError: No member accepts writes.
    """
    node = ""
    agents: Mapping[str, AgentStatus] = {}

    def is_settled() -> tuple[bool, None]:
        nonlocal node, agents
        agents = ask_agents(book, require_all=False, await_writer=True, skip_unreachable=skip_unreachable)
        if any(agent.term for agent in agents.values()):
            node = writer_among(book.params, agents)
            serves = bool(node) and _holds_role(agents[node])
        else:
            node = next((name for name, agent in agents.items() if agent.reader), "")
            serves = bool(node)
        return serves or not any(agent.may_have_quorum for agent in agents.values()), None

    # The first round is outside the time limit, because it may spend all of that on a writer that hangs.
    if not is_settled()[0]:
        with contextlib.suppress(WaitTimeout):
            timeout_s = min(_WRITER_TIMEOUT_S, book.params.wait_timeout)
            wait_for("a member accepts writes", is_settled, timeout_s=timeout_s, works=True)
    if node:
        return node, agents
    raise WorldError("no member accepts writes", next="swarmbook status PARAMS", code=Code.MEMBER_DOWN)


def serving_writer(book: Book) -> str:
    """Return the writer's node, even if other nodes are down. A writer that has lost its quorum does not count.

    Raises:
        WorldError: No member accepts writes.
    """
    return serving_writer_with_status(book)[0]


def serving_writer_with_status(book: Book) -> tuple[str, AgentStatus]:
    """Like :func:`serving_writer`, and also return the status of the writer's agent."""
    node, agents = find_writer(book, skip_unreachable=True)
    if not agents[node].serves:
        raise WorldError("no member accepts writes", next="swarmbook status PARAMS", code=Code.MEMBER_DOWN)
    return node, agents[node]
