"""A cluster's current state and addresses. Read-only, and tolerant of unreachable nodes."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import endpoint_addresses
from swarmbook.components.galera.agents import AgentStatus, agent_request, ask_agent, parse_agent_status
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.diverged import DATADIR_PREFIX, diverged_datadirs_probe
from swarmbook.components.galera.lost_names import find_lost_names, nodes_lacking_names
from swarmbook.components.galera.members import member_name
from swarmbook.components.galera.probe import Member, member_probe
from swarmbook.diagnosis.endpoint import endpoint_lines, is_endpoint_deployed, role_of
from swarmbook.diagnosis.member_settings import PRINT_SETTINGS, Settings, parse_settings
from swarmbook.model.checks import Table
from swarmbook.model.health import ClusterStatus, ConsulRole, ContainerState, EngineState, GaleraState, Role, SwarmState
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe
from swarmbook.state.cluster import Cluster

#: The lowest value of wait_timeout.
_AGENT_RETRY_S = 10
#: Seconds for one probe. Docker itself gives up after 20 s if the swarm does not respond.
_PROBE_TIMEOUT_S = 45
#: The impairment of every member while all members are fenced.
NO_WRITER = "there is no writer"


@dataclass(frozen=True)
class NodeStatus:
    """One node's status.

    Args:
        error: Why the node does not respond; empty if it does.
        role: Its swarm role, while it is in a swarm.
        consul: The state of its Consul agent's container.
        agent: Whether that agent is a server or a client.
        component: The member's Galera component status, if it reports one.
        writer_role: The member's role in the writer election: ``writer``, ``fenced`` or ``open``. Without an election,
            ``fenced`` until the member accepts writes, and then empty.
        waiting: Why its member cannot continue by itself after an outage; usually empty.
        full: Whether its member refuses clients because it has reached ``max_connections``.
        logs_purged: Whether its member has purged binary logs in the last hour to free the disk.
        stall: The session or fault on its member that blocks commits; usually empty.
        impairment: The fault or the lag that makes its member unhealthy; usually empty.
        divergence: The objects in which its member differs, or may differ, from the others; usually empty.
        name_lost_on: The nodes on which its member's name does not resolve; usually empty.
        names_unchecked: Whether the lookup of the members' names failed on this node.
        has_corrections: Whether its member runs with swarmbook's corrections; None if its agent does not respond.
        set_aside: The names of its set-aside data directories; None if they could not be listed.
        error_code: The code of ``error``.
        is_reader: Whether its member is fit to serve reads while another member is the elected writer.
        settings: The settings and the image with which its member runs; empty if they are unknown.
    """

    node: str
    error: str = ""
    engine: EngineState = EngineState.UNKNOWN
    swarm: SwarmState = SwarmState.NONE
    role: Role | None = None
    consul: ContainerState = ContainerState.NONE
    agent: ConsulRole | None = None
    galera: GaleraState = GaleraState.ABSENT
    component: ClusterStatus | None = None
    writer_role: str = ""
    waiting: str = ""
    full: bool = False
    logs_purged: bool = False
    stall: str = ""
    impairment: str = ""
    divergence: str = ""
    name_lost_on: tuple[str, ...] = ()
    names_unchecked: bool = False
    has_corrections: bool | None = None
    set_aside: tuple[str, ...] | None = None
    error_code: Code = Code.HOST_UNREACHABLE
    is_reader: bool = False
    settings: Settings = field(default_factory=dict, hash=False)

    @property
    def reachable(self) -> bool:
        return not self.error

    @property
    def serves(self) -> bool:
        """Whether the node's member is serving. Also true for a node that should have no member."""
        synced = (self.galera, self.component) == (GaleraState.SYNCED, ClusterStatus.PRIMARY)
        return synced or self.galera is GaleraState.NOT_WANTED

    @property
    def healthy(self) -> bool:
        impaired = self.full or self.stall or self.impairment or self.divergence or self.name_lost_on
        return self.reachable and self.serves and not impaired and self.consul is ContainerState.RUNNING

    @property
    def member(self) -> str:
        """A description of the state of the node's member."""
        full = "max_connections reached" if self.full else ""
        stall = f"holds up commits ({self.stall})" if self.stall else ""
        state = _describe(self.galera, self.component, ", ")
        lost = f"name lost on {' '.join(self.name_lost_on)}" if self.name_lost_on else ""
        unchecked = "names not checked" if self.names_unchecked else ""
        parts = [state, full, stall, self.impairment, self.divergence, lost, unchecked, self.writer_role]
        return ", ".join(filter(None, parts))

    def cells(self) -> list[str]:
        """Return the row's table cells. For an unresponsive node, only the reason is shown."""
        if self.error:
            return [self.node, self.error, "", "", "", ""]
        return [
            self.node,
            "ok",
            str(self.engine),
            _describe(self.swarm, self.role),
            _describe(self.consul, self.agent and f"consul_{self.agent}"),
            self.member,
        ]


def _describe(state: object, detail: object, separator: str = " ") -> str:
    return str(state) if detail is None else f"{state}{separator}{detail}"


def parse_node_status(name: str, facts: Facts) -> NodeStatus:
    """Parse the facts of :func:`node_status_probe` into a node's status, without its member."""

    def split_fact(fact: str) -> tuple[str, str]:
        first, _, rest = "".join(facts.get(fact, ())).strip().partition(" ")
        return first, rest

    engine, _ = split_fact("engine")
    swarm, role = split_fact("swarm")
    consul, service = split_fact("consul")
    state = SwarmState.read(swarm or "none")
    return NodeStatus(
        name,
        engine=EngineState.read(engine),
        swarm=state,
        role=Role(role) if role and state is SwarmState.ACTIVE else None,
        consul=ContainerState.read(consul or "none"),
        agent=next((agent for agent in ConsulRole if service == f"consul_{agent}"), None),
    )


_STATUS_SCRIPT = sh(
    "systemctl is-active docker.service | as engine\n"
    "docker info --format '{{.Swarm.LocalNodeState}} {{if .Swarm.ControlAvailable}}manager{{else}}worker{{end}}' "
    "2>/dev/null | as swarm\n"
    "docker ps --filter label=com.docker.stack.namespace=consul "
    """--format '{{.State}} {{.Label "com.docker.swarm.service.name"}}' 2>/dev/null | head -n 1 | as consul"""
)


def node_status_probe(name: str) -> Probe[NodeStatus]:
    """Return the probe for a node's status, without its member."""
    return Probe(_STATUS_SCRIPT, lambda facts: parse_node_status(name, facts))


#: Asks the server and the agent with one `docker exec`, because starting it takes longer than both requests.
_SERVER_AND_AGENT_SCRIPT = r"""answers=$(docker exec "$c" sh -c @{requests} 2>/dev/null)
printf '%s\n' "$answers" | sed -e '/^agent /d' -e '/^setting /d' | as wsrep
settings=$(printf '%s\n' "$answers" | sed -n 's/^setting //p')
[ -z "$settings" ] || { image=$(docker inspect --format '{{.Config.Image}}' "$c") && printf '%s\n' "$settings" "image=$image" | as settings; }
printf '%s\n' "$answers" | sed -n 's/^agent //p' | as says
echo "$c" | as container"""


def member_and_agent_probe(params: Params, node: str) -> Probe[tuple[Member, AgentStatus | None, Settings]]:
    """Return the probe for a node's member, its agent's status if the agent responds, and its settings."""
    requests = sh(
        "@!{settings} | sed 's/^/setting /'; galera-status; printf 'agent '; @!{agent}",
        settings=PRINT_SETTINGS,
        agent=agent_request(),
    )
    member = member_probe(params, node, transfer=False, status=sh(_SERVER_AND_AGENT_SCRIPT, requests=requests))
    return Probe(
        member.script, lambda facts: (member.read(facts), parse_agent_status(facts), parse_settings(params, facts))
    )


def _with_member(row: NodeStatus, member: Member) -> NodeStatus:
    row = replace(row, waiting=member.waiting)
    if member.wsrep is None:
        return replace(row, galera=GaleraState.STARTING if member.running else GaleraState.ABSENT)
    return replace(
        row,
        galera=GaleraState.read(member.wsrep.state),
        component=ClusterStatus.read(member.wsrep.component),
    )


def _describe_divergence(agent: AgentStatus) -> str:
    findings = {"definitions differ": agent.differing, "rows may differ": agent.uncompared}
    return ", ".join(f"{finding} ({', '.join(names)})" for finding, names in findings.items() if names)


def status(book: Book) -> list[NodeStatus]:
    """Query the status of every node in the inventory."""
    members = book.params.members()
    agents: dict[str, AgentStatus] = {}
    timeout_s = scaled(_PROBE_TIMEOUT_S, book.params.wait_timeout)

    def query(host: Host) -> NodeStatus:
        try:
            row = host.ask(node_status_probe(host.name), timeout_s=timeout_s, quiet=True)
            if (traces := host.ask(diverged_datadirs_probe(data_folder(book.params)), quiet=True)) is not None:
                row = replace(row, set_aside=tuple(name for name in traces if name.startswith(DATADIR_PREFIX)))
            if host.name not in members:
                return replace(row, galera=GaleraState.NOT_WANTED)
            probe = member_and_agent_probe(book.params, host.name)
            member, agent_status, settings = host.ask(probe, timeout_s=timeout_s, quiet=True)
            row = replace(_with_member(row, member), settings=settings)
            if row.serves and (agent_status is None or agent_status.outdated):
                # Ask again with a longer timeout, because the node may only be busy.
                agent_status = ask_agent(book.params, host, _AGENT_RETRY_S)
            if agent_status is None:
                return replace(row, impairment="its agent does not respond" if row.serves else "")
            agents[host.name] = agent_status
            return replace(
                row,
                writer_role=role_of(agent_status),
                is_reader=bool(agent_status.term) and agent_status.reader and role_of(agent_status) == "fenced",
                full=agent_status.full,
                logs_purged=agent_status.logs_purged,
                stall=agent_status.stall,
                impairment=agent_status.impairment,
                divergence=_describe_divergence(agent_status),
                has_corrections=agent_status.has_corrections,
            )
        except SwarmbookError as error:
            reason = f"{type(error).__name__}: {(error.seen or error.what).splitlines()[0]}"
            return NodeStatus(host.name, reason, error_code=error.code)

    rows = book.fleet.each(query).values()
    lost_names, unchecked = find_lost_names(book, agents, [row.node for row in rows if row.reachable])
    lacking = nodes_lacking_names(book.params, lost_names)
    return mark_missing_writer(
        [
            replace(row, name_lost_on=tuple(lacking.get(row.node, ())), names_unchecked=row.node in unchecked)
            for row in rows
        ]
    )


def mark_missing_writer(rows: list[NodeStatus]) -> list[NodeStatus]:
    """Mark the members as unhealthy if all of them are fenced. A standby's members have other roles."""
    members = [row for row in rows if row.galera is not GaleraState.NOT_WANTED]
    if any(row.writer_role != "fenced" for row in members):
        return rows
    return [replace(row, impairment=row.impairment or NO_WRITER) if row in members else row for row in rows]


def status_table(rows: list[NodeStatus]) -> Table:
    """Render the rows as a table."""
    return Table(["node", "ssh", "engine", "swarm", "consul", "galera"], [row.cells() for row in rows])


def name_readers(rows: list[NodeStatus]) -> list[NodeStatus]:
    """Give each healthy reader the role ``reader``, for the table. JSON output reports it as ``fenced``."""
    return [
        replace(row, writer_role="reader") if row.is_reader and row.serves and not row.impairment else row
        for row in rows
    ]


def describe_set_aside_data(rows: list[NodeStatus]) -> str:
    """List the set-aside directories, and the next command. Empty if there are none."""
    directories = [f"  {row.node}/{name}" for row in rows for name in row.set_aside or ()]
    if not directories:
        return ""
    return "\n".join(
        [
            "Members have set aside data that may be the only copy of some commits.",
            *directories,
            "To compare or delete it: swarmbook set-aside PARAMS",
        ]
    )


def endpoints(book: Book) -> Table:
    """List the addresses at which this computer reaches each node."""
    params = book.params
    columns = ["node", "private address", "ssh", "docker api", "consul https"]
    ports = [params.docker_api_port, params.consul_https_port]
    if params.mariadb_port:
        columns.append("mariadb")
        ports.append(params.mariadb_port)
    rows = []
    for node in book.cluster.nodes:
        routes = ["through SSH" if node.tunnelled(port) else str(node.reach(port)) for port in ports]
        rows.append([node.name, node.private_address, str(node.ssh), *routes])
    return Table(columns, rows)


def tunnel_command(cluster: Cluster, node: Node, ports: Iterable[int]) -> str:
    """Return the ssh command that forwards a node's ports to this computer's loopback."""
    forwards = " ".join(f"-L {port}:127.0.0.1:{port}" for port in ports)
    return f"ssh -F {shell_quoted(cluster.ssh_config)} -N {forwards} {node.name}"


def connection_instructions(book: Book, rows: Iterable[NodeStatus] = ()) -> str:
    """Return the commands with which an operator can reach the cluster's services.

    Args:
        rows: The current status, if it is known. It saves asking the members for the writer.
    """
    params = book.params
    folder = book.cluster.folder
    node = min(book.cluster.nodes, key=lambda node: not book.ready([node.name]))
    lines = [f'  docker    eval "$(swarmbook env {node.name})" && docker node ls']
    addresses = _endpoint_text(book, rows)
    has_endpoint = bool(addresses)
    port = (has_endpoint and params.endpoint_writer_port) or params.mariadb_port
    tunnelled = [number for number in (params.consul_https_port, port) if number and node.tunnelled(number)]
    if tunnelled:
        lines.insert(
            0,
            f"  first     {tunnel_command(book.cluster, node, tunnelled)}   # keep this tunnel running in a separate terminal",
        )

    def reach(port: int) -> Endpoint:
        return Endpoint("127.0.0.1", port) if port in tunnelled else node.reach(port)

    consul = reach(params.consul_https_port)
    token = (
        shell_quoted(folder / "secrets" / "consul-management-token")
        if params.consul_management_token == "generate"  # noqa: S105 - the reference, not a token
        else "YOUR-TOKEN-FILE"
    )
    # curl reads the header from stdin, because other users could read the token from its command line.
    lines.append(
        f"  consul    sed 's/^/X-Consul-Token: /' {token} | curl -H @- --cacert {shell_quoted(folder / 'pki' / 'consul' / 'ca.pem')} "
        f"--resolve {node.name}:{consul.port}:{consul.host} https://{node.name}:{consul.port}/v1/agent/members"
    )
    lines.append(f"  a node    swarmbook ssh {node.name}")
    if port:
        endpoint = reach(port)
        client = (
            f"mariadb --protocol=tcp --host={'localhost' if endpoint.host == '127.0.0.1' else endpoint.host} --port={endpoint.port} "
            f"--ssl-ca={shell_quoted(folder / 'pki' / 'database' / 'ca.pem')} --ssl-verify-server-cert"
        )
        if params.mariadb_admin:
            leaf = folder / "pki" / "database" / f"{params.mariadb_cluster_name}.{params.mariadb_admin}"
            lines.append(
                f"  admin     {client} --user={params.mariadb_admin} --ssl-cert={shell_quoted(f'{leaf}.pem')} --ssl-key={shell_quoted(f'{leaf}.key')}"
            )
        # A member's own address would not follow the writer.
        if params.mariadb_user and (not has_endpoint or (port == params.endpoint_writer_port and port in tunnelled)):
            lines.append(f"  mariadb   {client} --user={params.mariadb_user} -p")
            if params.mariadb_password == "generate":  # noqa: S105 - the reference, not a password
                lines.append(
                    f"            password: cat {shell_quoted(folder / 'secrets' / f'{params.mariadb_cluster_name}-password')}"
                )
    if not has_endpoint and not port:
        name = params.mariadb_cluster_name
        lines.append(
            f"  mariadb   {name}:3306 on the overlay {params.overlay_network}; to publish it, set mariadb_port"
        )
    return "\n".join([*lines, *addresses])


def _endpoint_text(book: Book, rows: Iterable[NodeStatus]) -> list[str]:
    if not is_endpoint_deployed(book.cluster, book.params):
        return []
    writers = [member_name(book.params, row.node) for row in rows if row.writer_role == "writer"]
    try:
        return endpoint_lines(*endpoint_addresses(book, writer=writers[0] if len(writers) == 1 else ""))
    except SwarmbookError:  # the endpoint was removed, or cannot be queried now
        return []
