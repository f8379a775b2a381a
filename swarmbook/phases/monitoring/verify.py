"""Verify the scrape targets, the alert rules and the listening ports."""

from collections import Counter
from collections.abc import Mapping, Sequence

from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.monitoring.api import PORT, Prometheus, Target, prometheus
from swarmbook.components.monitoring.config import JOBS
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, line

#: The monitoring ports. None of them may be open on a node's own addresses.
_MONITORING_PORTS = (PORT, 9100, 9104)
#: Seconds, in addition to two scrape intervals, to wait for a target or a rule.
_EXTRA_WAIT_S = 30


def listeners_probe() -> Probe[tuple[str, ...]]:
    """Build a probe for listeners on the monitoring ports in the node's own network namespace."""
    filters = " or ".join(f"sport = :{port}" for port in _MONITORING_PORTS)
    return Probe(
        sh("ss -Hltn @{filters} | awk '{print $4}' | as there", filters=f"( {filters} )"),
        lambda facts: tuple(line(each) for each in facts["there"] if each),
    )


def expected_targets(params: Params) -> Mapping[str, Sequence[str]]:
    """Return the nodes that each job should scrape."""
    members = params.members()
    found = {"node": params.nodes, "member": members, "mysqld": members, "consul": params.managers()}
    return {job: sorted(found[job]) for job in JOBS}


@look()
def prove(book: Book) -> CheckTable:
    """Check that all scrape targets respond, all rules work, and nothing listens on a node's own address.

    Waits for the targets to respond first.
    """
    params = book.params
    with prometheus(book) as client:
        targets = _wait_for_targets(book, client)
        rules = client.rules()
        firing = [alert for alert in client.alerts() if alert.state == "firing"]
    rows: list[Check] = []
    for job, nodes in expected_targets(params).items():
        scraped = (each.node + ("" if each.health == "up" else " (down)") for each in targets if each.job == job)
        rows.append(equal("cluster", f"targets of {job}", ", ".join(nodes), ", ".join(sorted(scraped))))
    broken = [name for name, health in rules if health == "err"]
    rows.append(equal("cluster", "rules with evaluation errors", "none", ", ".join(broken) or "none"))
    # A firing alert does not fail this step: it shows that monitoring works.
    summary = "; ".join(f"{alert.name} {alert.node}".strip() for alert in firing)
    rows.append(Check("cluster", "firing alerts", wanted="any", seen=summary or "none", ok=True))
    for node, found in book.fleet.each(lambda host: host.ask(listeners_probe()), book.ready()).items():
        rows.append(
            equal(node, "monitoring ports open on the node's addresses", "nothing", ", ".join(found) or "nothing")
        )
    return CheckTable(rows)


def _wait_for_targets(book: Book, client: Prometheus) -> list[Target]:
    """Wait until each job has exactly its expected targets and all are up. After a timeout, return the latest state."""
    expected = Counter((job, node) for job, nodes in expected_targets(book.params).items() for node in nodes)
    last: list[Target] = []

    def all_targets_up() -> tuple[bool, str]:
        last[:] = client.targets()
        up = Counter((target.job, target.node) for target in last if target.health == "up")
        rules = [name for name, health in client.rules() if health == "unknown"]
        down = [f"{job} {node}" for job, node in expected - up]
        unexpected = [f"{job} {node}" for job, node in Counter((t.job, t.node) for t in last) - expected]
        errors = sorted({f"{target.job} {target.node}: {target.error}" for target in last if target.error})
        summary = "; ".join(
            [*(f"not up: {each}" for each in down), *(f"unexpected target: {each}" for each in unexpected), *errors]
        )
        return not down and not unexpected and not rules, summary or f"not evaluated yet: {', '.join(rules)}"

    try:
        wait_for(
            "all Prometheus targets are up",
            all_targets_up,
            timeout_s=min(book.params.wait_timeout, 2 * book.params.watch_interval + _EXTRA_WAIT_S),
            where=client.node,
            next="swarmbook run PARAMS --only 24",
            first_s=0.2,
        )
    except WorldError:
        if not last:
            raise
    return last
