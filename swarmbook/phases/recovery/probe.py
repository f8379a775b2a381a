"""Probe a member's position after an outage."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from swarmbook.agent.positions import NO_POSITION, UUID, read_forks, read_position
from swarmbook.agent.startup import HOLD_REASON
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import (
    find_container,
    service_name,
)
from swarmbook.components.galera.positions import load_positions
from swarmbook.params import Params
from swarmbook.phases.recovery.decide import MemberState, Position
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, number

#: Upper bound for the reported size of a primary component.
_MAX_MEMBERS = 100

_STATE_SCRIPT = """
d=@{folder}
{ [ -d "$d/data/mysql" ] || [ -e "$d/data/ibdata1" ] && echo data
[ -d "$d/data/.sst" ] && echo transfer; } | as there
sed -n 's/^\\(uuid\\|seqno\\): */\\1 /p' "$d/data/grastate.dat" 2>/dev/null | as state
grep -c '^member:' "$d/data/gvwstate.dat" 2>/dev/null | as view
cat "$d/reached" 2>/dev/null | as before
tail -n 200 "$d/forks" 2>/dev/null | as forks
@!{container_lookup}
[ -n "$c" ] || exit 0
echo "$c" | as running
docker exec "$c" cat /run/galera/position 2>/dev/null | as position
docker exec "$c" galera-status 2>/dev/null | as wsrep
docker exec "$c" cat /run/galera/startup.json 2>/dev/null | as report
"""


def member_state_probe(params: Params, node: str) -> Probe[MemberState]:
    """Build a probe for the state of the member on a node."""
    script = sh(_STATE_SCRIPT, folder=data_folder(params), container_lookup=find_container(service_name(params, node)))
    return Probe(script, parse_member_state)


def parse_member_state(facts: Facts) -> MemberState:
    """Parse the output of :func:`member_state_probe`, or raise ValueError if it is malformed."""
    flags = set(facts["there"])
    state = dict(each.split(" ", 1) for each in facts["state"] if each)
    view = min(number(next((each for each in facts["view"] if each), "0")), _MAX_MEMBERS)
    wsrep, report = (_parse_json_object("".join(facts.get(name, ()))) for name in ("wsrep", "report"))
    member = MemberState(
        data="data" in flags, supervised=bool(report), view=view, forks=read_forks(facts.get("forks", ()))
    )
    serves = wsrep.get("cluster_status") == "Primary" and wsrep.get("ready") is True
    if serves or wsrep.get("connected") is True:
        return replace(member, position=_running_position(wsrep), serves=serves, running_non_primary=not serves)
    uuid = state.get("uuid", NO_POSITION.uuid)
    seqno = state.get("seqno", "-1")
    if not re.fullmatch(UUID, uuid):
        raise ValueError(f"invalid UUID: {uuid[:80]!r}")
    clean = uuid != NO_POSITION.uuid and seqno != "-1"
    before = read_position("".join(facts.get("before", ())))
    if "transfer" in flags or (not member.data and (before is not None or view > 0)):
        return replace(member, transfer_interrupted=True, position_before_transfer=before)
    if report.get("state") in ("waiting", "resuming"):
        position = read_position(str(report.get("position"))) if member.data else None
        return replace(
            member,
            position=position,
            clean=clean,
            unsafe=report.get("condition") == "unsafe",
            unreadable=member.data and position is None,
            held=report.get("state") == "waiting" and report.get("why") == HOLD_REASON,
        )
    if clean:
        return replace(member, position=Position(uuid, number(seqno)), clean=True)
    # Release 0.1.0 writes the position to a file. It reads no position from InnoDB if Galera has marked the data
    # unsafe.
    position_lines = facts.get("position", ())
    if member.data and uuid == NO_POSITION.uuid and not report:
        return replace(member, transfer_interrupted=True)
    return replace(
        member,
        position=parse_recovered_position(position_lines, uuid),
        unreadable="".join(position_lines).strip() == "recovered",
        gtid=_parse_gtid(position_lines),
    )


def _parse_json_object(text: str) -> Mapping[str, Any]:
    if not text.startswith("{"):
        return {}
    value = json.loads(text)
    if not isinstance(value, dict):
        raise ValueError("not a JSON object")
    return {} if "error" in value else value


def _running_position(wsrep: Mapping[str, Any]) -> Position | None:
    uuid = str(wsrep.get("cluster_state_uuid", ""))
    seqno = wsrep.get("last_committed")
    return Position(uuid, seqno) if re.fullmatch(UUID, uuid) and isinstance(seqno, int) and seqno >= 0 else None


def parse_recovered_position(lines: Sequence[str], uuid: str) -> Position | None:
    """Parse a ``UUID:SEQNO`` recovered from InnoDB. Return None unless it has the UUID from grastate.dat."""
    position = read_position(" ".join(lines).strip())
    return position if position and position.uuid == uuid and position.seqno >= 0 else None


def _parse_gtid(lines: Sequence[str]) -> str:
    match = re.search(r",([0-9]{1,10}-[0-9]{1,10}-[0-9]{1,20})", " ".join(lines))
    return match[1] if match else ""


def known_positions(book: Book) -> dict[str, Position]:
    """Return the last position of each member that was recorded while it served, by node."""
    kept = load_positions(book.cluster, book.params.mariadb_cluster_name)
    return {name: Position(uuid, seqno) for name, (uuid, seqno) in kept.items()}
