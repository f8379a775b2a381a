"""Where a member stands after an outage: one probe."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.access.commands import sh
from swarmbook.access.probe import Facts, Probe, line, number
from swarmbook.book.book import Book
from swarmbook.params import Params
from swarmbook.phases.recovery.verdict import Position, Standing
from swarmbook.phases.support.member_data import data_folder
from swarmbook.phases.support.members import of_service, service_name
from swarmbook.phases.support.positions import kept_positions

__all__ = ["known_positions", "read_standing", "recovered", "standing_on"]

_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_NOTHING = "00000000-0000-0000-0000-000000000000"
#: A primary component of more members than this is no answer.
_MOST_MEMBERS = 100

_SCRIPT = """
d=@{folder}
{ [ -d "$d/data/mysql" ] || [ -e "$d/data/ibdata1" ] && echo data
[ -d "$d/data/.sst" ] || [ -e "$d/data/sst_in_progress" ] && echo transfer; } | as there
sed -n 's/^\\(uuid\\|seqno\\|safe_to_bootstrap\\): */\\1 /p' "$d/data/grastate.dat" 2>/dev/null | as state
grep -c '^member:' "$d/data/gvwstate.dat" 2>/dev/null | as view
sed -n 's/^view_id: *//p' "$d/data/gvwstate.dat" 2>/dev/null | as view_id
tail -n 200 "$d/forks" 2>/dev/null | as forks
c=$(@!{running} -q | head -n 1)
[ -n "$c" ] || exit 0
echo "$c" | as running
docker exec "$c" cat /run/galera/position 2>/dev/null | as position
docker exec "$c" galera-status 2>/dev/null | as wsrep
docker exec "$c" sh -c '[ /var/lib/galera/data/gvwstate.dat -nt /run/galera/my.cnf ] && echo since' | as since
"""


def standing_on(params: Params, node: str) -> Probe[Standing]:
    """Ask where the member on a node stands.

    Args:
        params: The parameters.
        node: The node's name.
    """
    script = sh(_SCRIPT, folder=data_folder(params), running=of_service(service_name(params, node)))
    return Probe(script, read_standing)


def read_standing(facts: Facts) -> Standing:
    """Read where a member stands from the facts of :func:`standing_on`.

    Raises:
        ValueError: A fact is not what it should be.
    """
    there = set(facts["there"])
    state = dict(each.split(" ", 1) for each in facts["state"] if each)
    view = min(number(next((each for each in facts["view"] if each), "0")), _MOST_MEMBERS)
    view_id = line("".join(facts["view_id"]))
    forks = _forks(facts.get("forks", ()))
    data = "data" in there
    wsrep = _wsrep("".join(facts.get("wsrep", ())))
    serves = wsrep.get("cluster_status") == "Primary" and wsrep.get("ready") is True
    if serves or (wsrep and wsrep.get("connected") is True):
        # The server's settings are written when it starts: a view that is newer is one that it was in itself.
        since = "since" in facts.get("since", ())
        place = _live(wsrep)
        return Standing(
            data=data,
            position=place,
            serves=serves,
            survives=not serves,
            view=view,
            view_id=view_id,
            since=since,
            forks=forks,
        )
    uuid, seqno = state.get("uuid", _NOTHING), state.get("seqno", "-1")
    if not _UUID.fullmatch(uuid):
        raise ValueError(f"no uuid: {uuid[:80]!r}")
    clean = uuid != _NOTHING and seqno != "-1"
    # Galera writes an empty uuid before the first byte of a transfer arrives. One that has a view, and no data, was in it to be sent some.
    broken_off = "transfer" in there or ((data or view > 0) and uuid == _NOTHING)
    position = Position(uuid, number(seqno)) if clean else recovered(facts.get("position", ()), uuid)
    return Standing(
        data=data,
        position=None if broken_off else position,
        clean=clean,
        safe=state.get("safe_to_bootstrap") == "1" and clean,
        broken_off=broken_off,
        # The entrypoint has noted how it asked, and no position before that.
        unreadable=not (clean or broken_off) and "".join(facts.get("position", ())).strip() == "recovered",
        view=view,
        view_id=view_id,
        gtid="" if clean or broken_off else _gtid(facts.get("position", ())),
        forks=forks,
    )


def _forks(lines: Sequence[str]) -> tuple[tuple[Position, str], ...]:
    """Read ``UUID:SEQNO:TAG`` a line; pass over what a power cut has left of one."""
    found = (re.fullmatch(rf"({_UUID.pattern}):([0-9]{{1,18}}):([0-9]{{1,20}})", each) for each in lines)
    return tuple((Position(each[1], int(each[3])), each[4]) for each in found if each)


def _wsrep(text: str) -> Mapping[str, Any]:
    if not text.startswith("{"):
        return {}
    said = json.loads(text)
    if not isinstance(said, dict):
        raise ValueError("no object")
    return {} if "error" in said else said


def _live(wsrep: Mapping[str, Any]) -> Position | None:
    uuid, seqno = str(wsrep.get("cluster_state_uuid", "")), wsrep.get("last_committed")
    return Position(uuid, seqno) if _UUID.fullmatch(uuid) and isinstance(seqno, int) and seqno >= 0 else None


def recovered(lines: Sequence[str], uuid: str) -> Position | None:
    """Read what was found in InnoDB.

    Args:
        lines: ``UUID:SEQNO``, and what else is said of it: how it was found, or its GTID.
        uuid: The history that grastate.dat names: it has to be of that one.
    """
    found = re.fullmatch(rf"({_UUID.pattern}):([0-9]{{1,19}})([ ,].*)?", " ".join(lines).strip())
    return Position(found[1], int(found[3])) if found and found[1] == uuid else None


def _gtid(lines: Sequence[str]) -> str:
    """Read the GTID that InnoDB has beside the position: of the last transaction, in the words of binary logs."""
    found = re.search(r",([0-9]{1,10}-[0-9]{1,10}-[0-9]{1,20})", " ".join(lines))
    return found[1] if found else ""


def known_positions(book: Book) -> dict[str, Position]:
    """Return the last position of each member that was recorded while it served, by node."""
    kept = kept_positions(book.cluster, book.params.mariadb_cluster_name)
    return {name: Position(uuid, seqno) for name, (uuid, seqno) in kept.items()}
