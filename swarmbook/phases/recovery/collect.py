"""Collect every member's position."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.errors import HostUnreachable, WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.images.delivery import image_there
from swarmbook.phases.recovery.decide import MemberState, Position, decide
from swarmbook.phases.recovery.innodb import position_in
from swarmbook.phases.recovery.probe import standing_on
from swarmbook.ssh.hosts import Host

#: Seconds in which members that hold data may find each other by themselves.
_BY_THEMSELVES_S = 60
#: Seconds after which a member without a container counts as one that does not start: the swarm tries every 5 s.
_STARTS_S = 20


def look_around(book: Book, by_themselves_s: float = _BY_THEMSELVES_S, *, held: bool = False) -> dict[str, MemberState]:
    """Ask all members where they stand, also those whose node does not answer.

    Members of which a server starts, or asks InnoDB, are asked again until they have something to say; where one does
    not start, InnoDB is asked in its place. Members that can resume by themselves are given time to do so.

    Args:
        book: The open book.
        by_themselves_s: That time, seconds; for the rest there is ``wait_timeout``.
        held: The members were told to hold. Wait until all of them confirm it.
    """
    params = book.params
    began = time.monotonic()
    everyone = list(dict.fromkeys([*params.members(), *params.without]))
    seen: dict[str, MemberState] = {}
    asked: dict[str, Position] = {}

    def one(host: Host) -> MemberState:
        try:
            return host.ask(standing_on(params, host.name), quiet=True)
        except HostUnreachable as error:  # also one that refuses our login
            return MemberState(reached=False, silence=error.what)

    def innodb(host: Host) -> Position | None:
        with contextlib.suppress(HostUnreachable):  # the next look says so
            return host.ask(position_in(params, host.name, image_there(book, "galera")), quiet=True)
        return None

    def ask() -> tuple[bool, str]:
        for name in everyone:
            if name not in book.fleet.hosts:
                seen.setdefault(
                    name, MemberState(reached=False, silence="it was unreachable earlier in this run, or was skipped")
                )
        seen.update(book.fleet.each(one, [name for name in params.members() if name in book.fleet.hosts]))
        # They are asked no more in this run, and no one waits for them to hold the cluster's lease.
        book.fleet.leave_out([name for name, each in seen.items() if not each.reached])
        unreadable = [name for name, each in seen.items() if each.unreadable]
        silent = [
            name
            for name, each in seen.items()
            if each.data and each.position is None and not (each.broken_off or each.unreadable)
        ]
        stay_away = [name for name in silent if name in asked]
        for name in stay_away:
            seen[name] = replace(seen[name], position=asked[name])
        late = [name for name in silent if name not in asked]
        if late and time.monotonic() - began >= _STARTS_S:
            found = book.fleet.each(innodb, late)
            asked.update({name: position for name, position in found.items() if position is not None})
        if late:
            return False, f"position not known yet: {', '.join(late)}"
        if any(each.serves for each in seen.values()):
            return True, ""
        if held and (running := [name for name, each in seen.items() if each.supervised and not each.held]):
            return False, f"not stopped yet: {', '.join(running)}"
        given = bool(stay_away or unreadable) or time.monotonic() - began >= by_themselves_s
        return given or not _resume_unattended(seen), "the members are resuming by themselves"

    with contextlib.suppress(WaitTimeout):  # what is not known by then is a reason to refuse, and says so
        wait_for("all members have reported their positions", ask, timeout_s=params.wait_timeout, first_s=0.2)
    return {name: seen[name] for name in everyone}


def _resume_unattended(members: Mapping[str, MemberState]) -> bool:
    """Tell whether the members are going to form a primary component without help."""
    if any(each.supervised for each in members.values()):
        return bool(decide(members, {}).chosen) and not any(each.held for each in members.values())
    # Members of release 0.1.0 wait only for their last view. One that was receiving a state transfer counts, too.
    there = sum(each.view > 0 or (each.data and not each.broken_off) for each in members.values())
    return 0 < max((each.view for each in members.values()), default=0) <= there
