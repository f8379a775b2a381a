"""Checks that each scheduled event runs on one member."""

from __future__ import annotations

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.components.galera.members import rows_of
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import Probe, line, word

#: Each event's name and status, and whether the member's scheduler runs.
Events = tuple[tuple[str, str, bool], ...]
_QUERY = "SELECT JSON_ARRAY(CONCAT(db, '.', name), status, @@event_scheduler = 'ON') FROM mysql.event"


def events_of(service: str) -> Probe[Events | None]:
    """Ask a member for its events. The answer is None if the member does not serve.

    Args:
        service: The member's service.
    """
    return rows_of(service, _QUERY, lambda name, status, on: (line(str(name)), word(str(status)), bool(on)))


def run_once(found: Mapping[str, Events | None]) -> list[Check]:
    """Return a check if there are any events. With all schedulers off, it reports that and passes.

    Args:
        found: The events of each member that accepts writes, by node.
    """
    what, wanted = "scheduled events", "each enabled event runs on one member"
    if silent := [node for node, events in found.items() if events is None]:
        return [Check("cluster", what, wanted, f"no answer from {', '.join(silent)}", False)]
    rows = [(node, *event) for node, events in found.items() for event in events or ()]
    if not any(on for *_, on in rows):
        return [Check("cluster", what, wanted, "no event runs, because event_scheduler is OFF", True)] if rows else []
    runs_on: dict[str, list[str]] = {}
    for node, name, status, on in rows:
        runs_on.setdefault(name, []).extend([node] if on and status == "ENABLED" else [])
    disabled = {name for _, name, status, _ in rows if status == "DISABLED"}
    wrong = [
        f"{name} runs on {' and '.join(nodes) or 'no member'}"
        for name, nodes in runs_on.items()
        if len(nodes) > 1 or not (nodes or name in disabled)
    ]
    code = Code.EVENTS_NOT_RUNNING if wrong else Code.CHECK_FAILED
    return [Check("cluster", what, wanted, ", ".join(wrong[:10]) or wanted, not wrong, code)]
