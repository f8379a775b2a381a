"""Choose a member, bootstrap from it once, and join the others."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError, WaitTimeout, WorldError
from swarmbook.base.text import subject
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import Step, look
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import of_service, service_name
from swarmbook.components.galera.positions import keep_positions
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, Table, equal
from swarmbook.phases.recovery.collect import look_around
from swarmbook.phases.recovery.decide import MemberState, Position, Verdict, decide, loss_of, overrule
from swarmbook.phases.recovery.probe import known_positions, standing_on
from swarmbook.ssh.commands import sh

#: Seconds in which a server that is made primary, or joins, may be taken for one that comes along by itself.
_COMES_ALONG_S = 20


@dataclass(frozen=True)
class Outage:
    """The members after an outage.

    Args:
        members: Where each stands, by node.
        known: The last position of each that was recorded while it served.
    """

    members: Mapping[str, MemberState]
    known: Mapping[str, Position] = field(default_factory=dict)


def in_words(member: MemberState) -> str:
    """Describe a member's state."""
    if not member.reached:
        return "its node is unreachable" + (f": {member.silence}" if member.silence else "")
    if member.serves:
        return f"serving, at {member.position}"
    if member.broken_off:
        return "a state transfer to it did not finish"
    if not member.data:
        return "no data; is its disk mounted?"
    if member.unreadable:
        return "its server cannot determine its position; its log gives the reason"
    stopped = "stopped cleanly" if member.clean else "did not stop cleanly"
    how = "running, not Primary" if member.survives else "Galera marked the data unsafe" if member.unsafe else stopped
    return f"{member.position or 'position unknown'}{member.gtid and f' (GTID {member.gtid})'}; {how}"


@look(hosts=lambda book: len(book.params.members()))
def positions(book: Book) -> Table:
    """Ask every member where it stands; nothing is touched."""
    known = known_positions(book)
    return Table(
        ["node", "member state", "last recorded position"],
        [
            [name, in_words(member), str(known.get(name, "not recorded"))]
            for name, member in look_around(book, 0).items()
        ],
    )


class Recover(Step[Outage, Verdict]):
    """Let the right member go on, and the others join it.

    Raises:
        WorldError: Who is the right one must not be guessed; carries all positions, and what a person can do.
        UsageError: The member that was named by hand is none, or holds nothing.
        ConfirmationMissing: The member that was named by hand lacks transactions, and ``confirm`` does not count them.
    """

    name = "recovery"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> Outage:
        return Outage(look_around(book), known_positions(book))

    def want(self, book: Book, seen: Outage) -> Verdict:
        named = book.params.recover_member
        if not named:
            return decide(seen.members, seen.known)
        if named not in seen.members:
            raise UsageError(
                f"{named} has no Galera member",
                where="recover_member",
                wanted=f"one of {', '.join(seen.members)}",
                next="swarmbook recover PARAMS --member NODE",
                code=Code.NODE_UNKNOWN,
            )
        return overrule(seen.members, seen.known, named)

    def plan(self, wanted: Verdict, seen: Outage) -> list[Change]:
        if wanted.refused:
            raise _refusal(wanted, seen)
        if not wanted.chosen:
            if not any(member.serves for member in seen.members.values()):
                return []
            # An earlier run may have decided, and been ended: others are on their way.
            late = [name for name, member in seen.members.items() if member.data and not member.serves]
            return [Change(name, Action.AWAIT_MEMBER) for name in late]
        chosen = seen.members[wanted.chosen]
        lost = _lost(wanted)
        changes = [
            Change(
                wanted.chosen,
                Action.RECOVER,
                (str(chosen.position), "living" if wanted.living else "stopped", *([lost] if lost else [])),
                Word.LOSE if lost else None,
                wanted.why,
            )
        ]
        changes += [
            Change(name, Action.REJOIN, ("all" if lacks is None else str(lacks),))
            for name, lacks in wanted.behind.items()
        ]
        return changes

    def apply(self, book: Book, wanted: Verdict, seen: Outage, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.RECOVER):
                if change.things[1] == "living":
                    _tell_primary(book, change.host, change.things[0])
                else:
                    _bootstrap(book, wanted, seen)
            late = [*todo.take(Action.REJOIN), *todo.take(Action.AWAIT_MEMBER)]
            _rejoin(book, [change.host for change in late], wanted.stuck)
        if not wanted.chosen:  # an earlier run was interrupted
            _withdraw_orders(book, [name for name, member in seen.members.items() if member.reached])
        keep_positions(book.cluster, book.params.mariadb_cluster_name, _served(look_around(book, 0)))

    def verify(self, wanted: Verdict, seen: Outage) -> list[Check]:
        serving = {name: member for name, member in seen.members.items() if member.serves}
        uuids = {member.position.uuid for member in serving.values() if member.position}
        rows = [
            equal(name, "its member", "serves", "serves" if member.serves else in_words(member))
            if member.reached
            else Check(name, "its member", "joins when its node is back", in_words(member), True)
            for name, member in seen.members.items()
        ]
        return [*rows, Check("cluster", "histories", "one", str(len(uuids)), len(uuids) == 1)] if serving else rows


recover = Recover()


def _refusal(wanted: Verdict, seen: Outage) -> WorldError:
    """Build the error that lists everything an operator needs to choose a member."""
    choices = [
        f"{name} would lose {loss}: {loss.why}"
        for name, member in seen.members.items()
        if member.usable
        for loss in [loss_of(seen.members, seen.known, name)]
    ]
    return WorldError(
        f"no member is certain to have every commit: {'; '.join(wanted.refused)}",
        where=", ".join(seen.members),
        wanted="the position of every member, all in one history",
        seen="\n".join([*(f"{name}: {in_words(member)}" for name, member in seen.members.items()), *choices]),
        next="bring back the missing members, or choose a member and accept the loss: swarmbook recover PARAMS --member NODE",
        code=Code.RECOVERY_UNDECIDED,
    )


def _tell_primary(book: Book, name: str, position: str) -> None:
    """Make a running server of release 0.1.0 the primary component, and record the fork as its entrypoint would."""
    note = sh(
        "cd @{folder} && if [ -f forks ]; then echo @{position}:$(date +%s) >> forks && sync forks; fi",
        folder=data_folder(book.params),
        position=position,
    )
    book.fleet[name].run(note)
    # MariaDB 11.4 and newer have a variable for each of the provider's options, and refuse to set them all in one.
    book.fleet[name].run(
        sh(
            "c=$(@!{running} -q | head -n 1); docker exec $c mariadb -u root -e 'SET GLOBAL wsrep_provider_pc_bootstrap = ON' "
            "|| docker exec $c mariadb -u root -e \"SET GLOBAL wsrep_provider_options = 'pc.bootstrap=true'\"",
            running=of_service(service_name(book.params, name)),
        )
    )
    _serves(book, [name])


def _bootstrap(book: Book, wanted: Verdict, seen: Outage) -> None:
    """Have the chosen member bootstrap. All members hold still meanwhile, so that they cannot resume without it."""
    name, folder, limit = wanted.chosen, data_folder(book.params), book.params.wait_timeout
    reached = [node for node, member in seen.members.items() if member.reached]
    hold = sh("[ ! -d @{folder} ] || echo $(($(date +%s) + @{limit})) > @{folder}/hold", folder=folder, limit=2 * limit)
    try:
        book.fleet.each(lambda host: host.run(hold), reached)
        members = look_around(book, 0, held=True)
        if any(member.serves for member in members.values()):
            return
        now = overrule(members, seen.known, name)
        running = any(member.supervised and not member.held for member in members.values())
        if running or now.chosen != name or _lost(now) not in ("", _lost(wanted)):
            raise WorldError(
                "the state of the members changed while they were being stopped, so no member was bootstrapped",
                where=", ".join(members),
                wanted=wanted.why,
                seen="\n".join(f"{node}: {in_words(member)}" for node, member in members.items()),
                next="swarmbook recover PARAMS",
                code=Code.RECOVERY_UNDECIDED,
            )
        # Release 0.1.0 reads only the first line.
        mark = sh(
            "cd @{folder} && { echo @{position} $(($(date +%s) + @{limit})); echo @{history}; } > recover.new "
            "&& sync recover.new && mv -T recover.new recover",
            folder=folder,
            position=str(members[name].position),
            limit=limit,
            history="new-history" if now.loss else "same-history",
        )
        book.fleet[name].run(mark)
        _serves(book, [name])
    finally:
        with contextlib.suppress(SwarmbookError):  # the orders expire anyway
            _withdraw_orders(book, reached)


def _withdraw_orders(book: Book, names: Iterable[str]) -> None:
    script = sh("rm -f @{folder}/hold @{folder}/recover", folder=data_folder(book.params))
    book.fleet.each(lambda host: host.run(script), [name for name in names if name in book.fleet.hosts])


def _lost(verdict: Verdict) -> str:
    """Return what the operator types after LOSE; empty if nothing can be lost."""
    if verdict.loss is None:
        return ""
    return "UNKNOWN" if verdict.loss.transactions is None else str(verdict.loss.transactions)


def _rejoin(book: Book, names: list[str], stuck: tuple[str, ...]) -> None:
    """Wait until the others serve; one whose server stays outside starts again, and asks for the way in."""
    if stuck:
        try:
            _serves(book, list(stuck), _COMES_ALONG_S)
        except WaitTimeout:
            manager = book.fleet[require_swarm(book)]
            late = [name for name in stuck if not book.fleet[name].ask(standing_on(book.params, name)).serves]
            for name in late:
                service = service_name(book.params, name)
                manager.run(sh("docker service update --force --detach @{service} >/dev/null", service=service))
    first_s = min(_COMES_ALONG_S, book.params.wait_timeout / 2)
    try:
        _serves(book, names, first_s)
    except WaitTimeout:
        _require_services(book, names)
        _serves(book, names, book.params.wait_timeout - first_s)


def _require_services(book: Book, names: list[str]) -> None:
    """Refuse to wait for members that the swarm will not start."""
    try:
        specs = stack.specs(book.engine(require_swarm(book)), book.params.mariadb_cluster_name)
    except SwarmbookError:  # running members can rejoin while the swarm has no leader
        return
    if stopped := [service_name(book.params, name) for name in names if not specs.get(name)]:
        raise WorldError(
            "the database is serving, but some members cannot rejoin: their services are removed or scaled to zero",
            where=", ".join(stopped),
            next="swarmbook run PARAMS --from 07",
            code=Code.MEMBER_DOWN,
        )


def _serves(book: Book, names: list[str], limit_s: float | None = None) -> None:
    if not names:
        return

    def looked() -> tuple[bool, str]:
        seen = book.fleet.each(lambda host: host.ask(standing_on(book.params, host.name), quiet=True), names)
        late = [f"{name}: {in_words(member)}" for name, member in seen.items() if not member.serves]
        return not late, "; ".join(late)

    wait_for(
        f"{subject(names, 'serves', 'serve')}",
        looked,
        timeout_s=limit_s or book.params.wait_timeout,
        where=", ".join(names),
        next=f"swarmbook ssh {names[0]} docker service logs --tail 40 {service_name(book.params, names[0])}",
        first_s=0.2,
    )


def _served(members: Mapping[str, MemberState]) -> dict[str, tuple[str, int]]:
    return {
        name: (member.position.uuid, member.position.seqno)
        for name, member in members.items()
        if member.serves and member.position is not None
    }
