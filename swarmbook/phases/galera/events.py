"""Check that each scheduled event runs on exactly one member."""

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.components.galera.members import query_probe
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import Probe, line, word

#: Each event's name and status, and whether the member's scheduler runs.
Events = tuple[tuple[str, str, bool], ...]
_QUERY = "SELECT JSON_ARRAY(CONCAT(db, '.', name), status, @@event_scheduler = 'ON') FROM mysql.event"


def events_probe(service: str) -> Probe[Events | None]:
    """Build a probe for a member's events. The probe returns None if the member does not serve."""
    return query_probe(service, _QUERY, lambda name, status, on: (line(str(name)), word(str(status)), bool(on)))


def check_events(by_node: Mapping[str, Events | None]) -> list[Check]:
    """Check that each enabled event runs on exactly one member. ``by_node`` has each writable member's events.

    The result is empty if there are no events. If all schedulers are off, the check reports that and passes.
    """
    title = "scheduled events"
    expected = "each enabled event runs on one member"
    if unresponsive := [node for node, events in by_node.items() if events is None]:
        return [Check("cluster", title, wanted=expected, seen=f"no answer from {', '.join(unresponsive)}", ok=False)]
    rows = [(node, *event) for node, events in by_node.items() for event in events or ()]
    if not any(on for *_, on in rows):
        return (
            [Check("cluster", title, wanted=expected, seen="no event runs, because event_scheduler is OFF", ok=True)]
            if rows
            else []
        )
    runs_on: dict[str, list[str]] = {}
    for node, name, status, on in rows:
        runs_on.setdefault(name, []).extend([node] if on and status == "ENABLED" else [])
    disabled = {name for _, name, status, _ in rows if status == "DISABLED"}
    problems = [
        f"{name} runs on {' and '.join(nodes) or 'no member'}"
        for name, nodes in runs_on.items()
        if len(nodes) > 1 or not (nodes or name in disabled)
    ]
    code = Code.EVENTS_NOT_RUNNING if problems else Code.CHECK_FAILED
    return [
        Check("cluster", title, wanted=expected, seen=", ".join(problems[:10]) or expected, ok=not problems, code=code)
    ]
