"""Draw the cluster for the report of a run."""

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count, truncate
from swarmbook.model import states
from swarmbook.model.phases import PHASES
from swarmbook.model.record import Record
from swarmbook.record.page import muted


def topology(record: Record) -> Markup:
    """Draw a card for each node inside the swarm's frame, connected by the overlay network."""
    parameters = record.parameters
    nodes = [str(node) for node in parameters.get("nodes") or []]
    if not nodes:
        return muted("The run's parameters list no nodes.")
    managers = nodes[: int(parameters["swarm_managers"])] if isinstance(parameters.get("swarm_managers"), int) else []
    members = (
        [str(node) for node in parameters.get("galera_nodes") or nodes] if "mariadb_cluster_name" in parameters else []
    )
    cards = []
    for at, node in enumerate(nodes, 1):
        node_checks = [check for _, check in record.checks if check.host == node and check.result in ("ok", "FAILED")]
        roles = []
        if managers:
            roles.append("◆ swarm manager" if node in managers else "◇ swarm worker")
        if "consul_https_port" in parameters:
            roles.append("◆ Consul server" if node in managers else "◇ Consul client")
        if node in members:
            roles.append(f"◆ Galera: {parameters['mariadb_cluster_name']}")
        bad = sum(not check.ok for check in node_checks)
        on_overlay = bool(parameters.get("overlay_subnet"))
        place = f"{at} of {len(nodes)}"
        cards.append(
            _card(
                node,
                address=record.addresses.get(node, ""),
                roles=roles,
                checks=len(node_checks),
                bad=bad,
                place=place,
                on_overlay=on_overlay,
            )
        )
    names = [
        f"cluster {parameters.get('cluster', '')}",
        f"datacenter {parameters['datacenter']}" if parameters.get("datacenter") else "",
        f"overlay network {parameters.get('overlay_network', '')}, {parameters['overlay_subnet']}"
        if parameters.get("overlay_subnet")
        else "",
    ]
    frame = tag("div", tag("b", " · ".join(filter(None, names))), tag("div", *cards, class_="nodes"), class_="frame")
    reached = {step.number for step in record.steps if step.status == states.COMPLETED}
    if {phase.number for phase in PHASES.values() if phase.component} <= reached:
        return frame
    return join_markup((frame, muted("Drawn from the parameters. This run did not build or check every component.")))


def _card(node: str, address: str, roles: list[str], checks: int, bad: int, place: str, on_overlay: bool) -> Markup:
    height = 86 + 30 * len(roles)
    bus = 78 + 30 * len(roles)
    drawn: list[object] = [
        tag("rect", class_="box boxbad" if bad else "box", x=6, y=4, width=198, height=bus - 20, rx=8),
        tag("text", truncate(node, 14), class_="h", x=18, y=26),
        tag("text", address, class_="s", x=192, y=26, text_anchor="end"),
    ]
    for row, role in enumerate(roles):
        y = 36 + 30 * row
        drawn.append(tag("rect", class_="role", x=16, y=y, width=178, height=25, rx=4))
        drawn.append(tag("text", truncate(role, 24), x=26, y=y + 17))
    sign, result, kind = ("", "not checked", "s") if not checks else ("✔ ", f"{format_count(checks, 'check')} ok", "tg")
    if bad:
        sign = "✘ "
        result = f"{bad} of {format_count(checks, 'check')} failed"
        kind = "tb"
    drawn.append(tag("text", f"{sign}{result}", class_=kind, x=18, y=bus - 25))
    if on_overlay:
        drawn.append(tag("line", class_="drop", x1=105, y1=bus - 16, x2=105, y2=bus))
        drawn.append(tag("line", class_="bus", x1=0, y1=bus, x2=210, y2=bus))
    label = f"{node} {address}".strip() + f": {', '.join(role[2:] for role in roles)}; {result}; node {place}"
    return tag("svg", *drawn, width=210, height=height, viewBox=f"0 0 210 {height}", role="img", aria_label=label)
