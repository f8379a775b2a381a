"""Probe a member's position after an outage."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from swarmbook.agent.history import NOTHING, UUID, read_forks, read_position
from swarmbook.agent.startup import HELD
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import of_service, service_name
from swarmbook.components.galera.positions import kept_positions
from swarmbook.params import Params
from swarmbook.phases.recovery.decide import MemberState, Position
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, number

#: A primary component of more members than this is no answer.
_MOST_MEMBERS = 100

_SCRIPT = """
d=@{folder}
{ [ -d "$d/data/mysql" ] || [ -e "$d/data/ibdata1" ] && echo data
[ -d "$d/data/.sst" ] && echo transfer; } | as there
sed -n 's/^\\(uuid\\|seqno\\): */\\1 /p' "$d/data/grastate.dat" 2>/dev/null | as state
grep -c '^member:' "$d/data/gvwstate.dat" 2>/dev/null | as view
cat "$d/reached" 2>/dev/null | as before
tail -n 200 "$d/forks" 2>/dev/null | as forks
c=$(@!{running} -q | head -n 1)
[ -n "$c" ] || exit 0
echo "$c" | as running
docker exec "$c" cat /run/galera/position 2>/dev/null | as position
docker exec "$c" galera-status 2>/dev/null | as wsrep
docker exec "$c" cat /run/galera/startup.json 2>/dev/null | as report
"""


def standing_on(params: Params, node: str) -> Probe[MemberState]:
    """Ask where the member on a node stands.

    Args:
        params: The parameters.
        node: The node's name.
    """
    script = sh(_SCRIPT, folder=data_folder(params), running=of_service(service_name(params, node)))
    return Probe(script, read_standing)


def read_standing(facts: Facts) -> MemberState:
    """Read where a member stands from the facts of :func:`standing_on`.

    Raises:
        ValueError: A fact is not what it should be.
    """
    there = set(facts["there"])
    state = dict(each.split(" ", 1) for each in facts["state"] if each)
    view = min(number(next((each for each in facts["view"] if each), "0")), _MOST_MEMBERS)
    wsrep, report = (_json("".join(facts.get(name, ()))) for name in ("wsrep", "report"))
    seen = MemberState(
        data="data" in there, supervised=bool(report), view=view, forks=read_forks(facts.get("forks", ()))
    )
    serves = wsrep.get("cluster_status") == "Primary" and wsrep.get("ready") is True
    if serves or wsrep.get("connected") is True:
        return replace(seen, position=_live(wsrep), serves=serves, survives=not serves)
    uuid, seqno = state.get("uuid", NOTHING.uuid), state.get("seqno", "-1")
    if not re.fullmatch(UUID, uuid):
        raise ValueError(f"invalid UUID: {uuid[:80]!r}")
    clean = uuid != NOTHING.uuid and seqno != "-1"
    before = read_position("".join(facts.get("before", ())))
    if "transfer" in there or (not seen.data and (before is not None or view > 0)):
        return replace(seen, broken_off=True, before=before)
    if report.get("state") in ("waiting", "resuming"):
        position = read_position(str(report.get("position"))) if seen.data else None
        return replace(
            seen,
            position=position,
            clean=clean,
            unsafe=report.get("condition") == "unsafe",
            unreadable=seen.data and position is None,
            held=report.get("state") == "waiting" and report.get("why") == HELD,
        )
    if clean:
        return replace(seen, position=Position(uuid, number(seqno)), clean=True)
    # Release 0.1.0 writes the position to a file, and does not ask InnoDB about data that Galera has marked unsafe.
    noted = facts.get("position", ())
    if seen.data and uuid == NOTHING.uuid and not report:
        return replace(seen, broken_off=True)
    return replace(
        seen, position=recovered(noted, uuid), unreadable="".join(noted).strip() == "recovered", gtid=_gtid(noted)
    )


def _json(text: str) -> Mapping[str, Any]:
    if not text.startswith("{"):
        return {}
    said = json.loads(text)
    if not isinstance(said, dict):
        raise ValueError("not a JSON object")
    return {} if "error" in said else said


def _live(wsrep: Mapping[str, Any]) -> Position | None:
    uuid, seqno = str(wsrep.get("cluster_state_uuid", "")), wsrep.get("last_committed")
    return Position(uuid, seqno) if re.fullmatch(UUID, uuid) and isinstance(seqno, int) and seqno >= 0 else None


def recovered(lines: Sequence[str], uuid: str) -> Position | None:
    """Read what was found in InnoDB.

    Args:
        lines: ``UUID:SEQNO``, and what else is said of it: how it was found, or its GTID.
        uuid: The history that grastate.dat names: it has to be of that one.
    """
    found = read_position(" ".join(lines).strip())
    return found if found and found.uuid == uuid and found.seqno >= 0 else None


def _gtid(lines: Sequence[str]) -> str:
    """Read the GTID that InnoDB has beside the position: of the last transaction, in the words of binary logs."""
    found = re.search(r",([0-9]{1,10}-[0-9]{1,10}-[0-9]{1,20})", " ".join(lines))
    return found[1] if found else ""


def known_positions(book: Book) -> dict[str, Position]:
    """Return the last position of each member that was recorded while it served, by node."""
    kept = kept_positions(book.cluster, book.params.mariadb_cluster_name)
    return {name: Position(uuid, seqno) for name, (uuid, seqno) in kept.items()}
