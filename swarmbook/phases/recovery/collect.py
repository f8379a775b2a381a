"""Collect every member's position."""

import contextlib
import time
from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.errors import HostUnreachable, WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.backup.last_transaction import last_transaction_command
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.components.images.delivery import member_image_on
from swarmbook.params import Params
from swarmbook.phases.recovery.decide import MemberState, Position, decide
from swarmbook.phases.recovery.probe import member_state_probe, parse_recovered_position
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

#: Seconds to wait for members with data to form a primary component on their own.
_AUTO_RESUME_TIMEOUT_S = 60
#: Seconds after which a member without a container is assumed not to start. Swarm retries every 5 s.
_CONTAINER_START_TIMEOUT_S = 20
# Skip a member whose container is running: it reads its own position, and InnoDB allows one server at a time.
_POSITION_SCRIPT = """
d=@{folder}
[ -z "$(@!{running} -q)" ] && docker image inspect @{image} >/dev/null 2>&1 || exit 0
sed -n 's/^uuid: *//p' "$d/data/grastate.dat" | as uuid
@!{asked} | as position
"""


def innodb_position_probe(params: Params, node: str, image: str) -> Probe[Position | None]:
    """Build a probe that reads a stopped member's position from InnoDB.

    The probe returns None if the node lacks the image.
    """
    folder = data_folder(params)
    script = sh(
        _POSITION_SCRIPT,
        folder=folder,
        running=docker_ps_command(service_name(params, node)),
        image=image,
        asked=last_transaction_command(params, f"swarmbook-ask-{service_name(params, node)}", f"{folder}/data", image),
    )
    return Probe(script, _parse_position)


def _parse_position(facts: Facts) -> Position | None:
    return parse_recovered_position(facts.get("position", ()), "".join(facts.get("uuid", ())))


def collect_states(
    book: Book, auto_resume_s: float = _AUTO_RESUME_TIMEOUT_S, *, held: bool = False
) -> dict[str, MemberState]:
    """Return the state of every member, including those on unreachable nodes.

    Members that are still starting are polled until they report a position, for up to ``wait_timeout``. If a member's
    container does not start, its position is read from InnoDB instead.

    Args:
        auto_resume_s: Seconds to wait for members that can resume without help.
        held: The members were told to stop their servers. Wait until all of them confirm it.
    """
    params = book.params
    started = time.monotonic()
    all_members = list(dict.fromkeys([*params.members(), *params.without]))
    states: dict[str, MemberState] = {}
    from_innodb: dict[str, Position] = {}

    def probe(host: Host) -> MemberState:
        try:
            return host.ask(member_state_probe(params, host.name), quiet=True)
        except HostUnreachable as error:  # This error also covers a refused SSH login.
            return MemberState(reachable=False, connection_error=error.what)

    def read_innodb(host: Host) -> Position | None:
        with contextlib.suppress(HostUnreachable):  # Ignore an unreachable node here, because the next poll reports it.
            return host.ask(innodb_position_probe(params, host.name, member_image_on(book, host.name)), quiet=True)
        return None

    def poll() -> tuple[bool, str]:
        for name in all_members:
            if name not in book.fleet.hosts:
                states.setdefault(
                    name,
                    MemberState(
                        reachable=False, connection_error="it was unreachable earlier in this run, or was skipped"
                    ),
                )
        states.update(book.fleet.each(probe, book.ready(params.members())))
        # Do not contact unreachable nodes again in this run, not even for the cluster's lease.
        book.fleet.remove_hosts([name for name, each in states.items() if not each.reachable])
        unreadable = [name for name, each in states.items() if each.unreadable]
        no_position = [
            name
            for name, each in states.items()
            if each.data and each.position is None and not (each.transfer_interrupted or each.unreadable)
        ]
        not_starting = [name for name in no_position if name in from_innodb]
        for name in not_starting:
            states[name] = replace(states[name], position=from_innodb[name])
        pending = [name for name in no_position if name not in from_innodb]
        if pending and time.monotonic() - started >= _CONTAINER_START_TIMEOUT_S:
            positions = book.fleet.each(read_innodb, pending)
            from_innodb.update({name: position for name, position in positions.items() if position is not None})
        if pending:
            return False, f"position not known yet: {', '.join(pending)}"
        if any(each.serves for each in states.values()):
            return True, ""
        if held and (running := [name for name, each in states.items() if each.supervised and not each.held]):
            return False, f"not stopped yet: {', '.join(running)}"
        stop_waiting = bool(not_starting or unreadable) or time.monotonic() - started >= auto_resume_s
        return stop_waiting or not _will_resume_unattended(states), "the members are resuming by themselves"

    # Ignore a timeout, because the caller refuses to recover while a position is unknown.
    with contextlib.suppress(WaitTimeout):
        wait_for("all members have reported their positions", poll, timeout_s=params.wait_timeout, first_s=0.2)
    return {name: states[name] for name in all_members}


def _will_resume_unattended(members: Mapping[str, MemberState]) -> bool:
    if any(each.supervised for each in members.values()):
        return bool(decide(members, {}).chosen) and not any(each.held for each in members.values())
    # Members of release 0.1.0 resume once all members of their last primary component are back. A member of that
    # component counts as back even if its state transfer was interrupted.
    present = sum(each.view > 0 or (each.data and not each.transfer_interrupted) for each in members.values())
    return 0 < max((each.view for each in members.values()), default=0) <= present
