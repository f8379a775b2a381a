"""Choose a member, bootstrap from it once, and join the others."""

import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError, WaitTimeout, WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import Step, look
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import (
    client_command,
    find_container,
    service_name,
)
from swarmbook.components.galera.positions import save_positions
from swarmbook.components.galera.transfers import TransferProgress
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.standby.replaced_source import fence_replaced_source, observe_replacement
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.replaced_source import Replacement
from swarmbook.phases.recovery.collect import collect_states
from swarmbook.phases.recovery.decide import MemberState, Position, Verdict, decide, force_member, lost_transactions
from swarmbook.phases.recovery.probe import known_positions, member_state_probe
from swarmbook.ssh.commands import sh

#: Seconds to wait for a member to rejoin the cluster on its own.
_REJOIN_GRACE_S = 20


@dataclass(frozen=True)
class Outage:
    """The members' current states and their last recorded positions, by node."""

    members: Mapping[str, MemberState]
    known_positions: Mapping[str, Position] = field(default_factory=dict)
    replacement: Replacement = field(default_factory=Replacement)


def describe_member(member: MemberState) -> str:
    """Describe a member's state."""
    if not member.reachable:
        return "its node is unreachable" + (f": {member.connection_error}" if member.connection_error else "")
    if member.serves:
        return f"serving, at {member.position}"
    if member.transfer_interrupted:
        return "a state transfer to it did not finish"
    if not member.data:
        return "no data; is its disk mounted?"
    if member.unreadable:
        return "its server cannot determine its position; its log gives the reason"
    stopped = "stopped cleanly" if member.clean else "did not stop cleanly"
    if member.running_non_primary:
        how = "running, not Primary"
    elif member.unsafe:
        how = "Galera marked the data unsafe"
    else:
        how = stopped
    return f"{member.position or 'position unknown'}{member.gtid and f' (GTID {member.gtid})'}; {how}"


@look(hosts=lambda book: len(book.params.members()))
def positions(book: Book) -> Table:
    """Show the state and position of every member. Nothing is changed."""
    known = known_positions(book)
    return Table(
        ["node", "member state", "last recorded position"],
        [
            [name, describe_member(member), str(known.get(name, "not recorded"))]
            for name, member in collect_states(book, 0).items()
        ],
    )


class Recover(Step[Outage, Verdict]):
    """Bootstrap from the most advanced member, and wait for the others to join.

    Raises:
        WorldError: No member is certain to have every commit. The error lists all positions and the options.
        UsageError: ``recover_member`` does not name a member.
        ConfirmationMissing: The chosen member lacks transactions, and ``confirm`` does not state their number.
    """

    name = "recovery"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> Outage:
        return Outage(collect_states(book), known_positions(book), observe_replacement(book))

    def want(self, book: Book, seen: Outage) -> Verdict:
        requested = book.params.recover_member
        if not requested:
            return decide(seen.members, seen.known_positions)
        if requested not in seen.members:
            raise UsageError(
                f"{requested} has no Galera member",
                where="recover_member",
                wanted=f"one of {', '.join(seen.members)}",
                next="swarmbook recover PARAMS --member NODE",
                code=Code.NODE_UNKNOWN,
            )
        return force_member(seen.members, seen.known_positions, requested)

    def plan(self, wanted: Verdict, seen: Outage) -> list[Change]:
        if wanted.refused:
            raise _undecided_error(wanted, seen)
        if not wanted.chosen:
            if not any(member.serves for member in seen.members.values()):
                return []
            # An interrupted run may already have bootstrapped, so wait for the remaining members.
            pending = [name for name, member in seen.members.items() if member.data and not member.serves]
            return [*seen.replacement.plan(), *(Change(name, Action.AWAIT_MEMBER) for name in pending)]
        chosen = seen.members[wanted.chosen]
        lost = _loss_confirmation(wanted)
        changes = [
            Change(
                wanted.chosen,
                Action.RECOVER,
                position=str(chosen.position),
                state="living" if wanted.promote_running else "stopped",
                transactions=lost,
                word=Word.LOSE if lost else None,
                because=wanted.why,
            )
        ]
        changes += seen.replacement.plan()
        changes += [
            Change(name, Action.REJOIN, transactions="all" if missing is None else str(missing))
            for name, missing in wanted.behind.items()
        ]
        return changes

    def apply(self, book: Book, wanted: Verdict, seen: Outage, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.RECOVER):
                if change.state == "living":
                    _promote_running_server(book, change.host, change.position)
                else:
                    _bootstrap(book, wanted, seen)
            if todo.take(Action.FENCE_SOURCE):
                fence_replaced_source(book)
            pending = [*todo.take(Action.REJOIN), *todo.take(Action.AWAIT_MEMBER)]
            _rejoin(book, [change.host for change in pending], wanted.legacy_non_primary)
        # If no bootstrap was needed, remove any recovery instructions that an interrupted run left.
        if not wanted.chosen:
            _remove_recovery_instructions(book, [name for name, member in seen.members.items() if member.reachable])
        save_positions(book.cluster, book.params.mariadb_cluster_name, _serving_positions(collect_states(book, 0)))

    def verify(self, wanted: Verdict, seen: Outage) -> list[Check]:
        serving = {name: member for name, member in seen.members.items() if member.serves}
        uuids = {member.position.uuid for member in serving.values() if member.position}
        rows = []
        for name, member in seen.members.items():
            if member.reachable:
                check = equal(
                    name,
                    "Galera member",
                    "in service",
                    "in service" if member.serves else describe_member(member),
                )
            else:
                check = Check(
                    name,
                    "Galera member",
                    wanted="joins when its node is back",
                    seen=describe_member(member),
                    ok=True,
                )
            rows.append(check)
        if serving:
            rows.append(
                Check("cluster", "distinct cluster UUIDs", wanted="one", seen=str(len(uuids)), ok=len(uuids) == 1)
            )
        return rows


recover = Recover()


def _undecided_error(wanted: Verdict, seen: Outage) -> WorldError:
    """Build the error that lists everything an operator needs to choose a member."""
    choices = []
    for name, member in seen.members.items():
        if member.usable:
            loss = lost_transactions(seen.members, seen.known_positions, name)
            choices.append(f"{name} would lose {loss}: {loss.why}")
    return WorldError(
        f"no member is certain to have every commit: {'; '.join(wanted.refused)}",
        where=", ".join(seen.members),
        wanted="the position of every member, all in one history",
        seen="\n".join([*(f"{name}: {describe_member(member)}" for name, member in seen.members.items()), *choices]),
        next="bring back the missing members, or choose a member and accept the loss: swarmbook recover PARAMS --member NODE",
        code=Code.RECOVERY_UNDECIDED,
    )


def _promote_running_server(book: Book, name: str, position: str) -> None:
    """Make a running 0.1.0 server the primary component, and record the divergence as its entrypoint would."""
    record_fork = sh(
        "cd @{folder} && if [ -f forks ]; then echo @{position}:$(date +%s) >> forks && sync forks; fi",
        folder=data_folder(book.params),
        position=position,
    )
    book.fleet[name].run(record_fork)
    # MariaDB 11.4 and newer have a variable for each provider option, and reject setting wsrep_provider_options.
    book.fleet[name].run(
        sh(
            "@!{container_lookup}; @!{new} || @!{old}",
            new=client_command("-e", "SET GLOBAL wsrep_provider_pc_bootstrap = ON"),
            old=client_command("-e", "SET GLOBAL wsrep_provider_options = 'pc.bootstrap=true'"),
            container_lookup=find_container(service_name(book.params, name)),
        )
    )
    _wait_until_serving(book, [name])


def _bootstrap(book: Book, wanted: Verdict, seen: Outage) -> None:
    """Bootstrap the chosen member.

    All servers are kept stopped meanwhile, so that the other members cannot resume on their own.
    """
    name = wanted.chosen
    folder = data_folder(book.params)
    limit = book.params.wait_timeout
    reached = [node for node, member in seen.members.items() if member.reachable]
    hold = sh("[ ! -d @{folder} ] || echo $(($(date +%s) + @{limit})) > @{folder}/hold", folder=folder, limit=2 * limit)
    try:
        book.fleet.each(lambda host: host.run(hold), reached)
        members = collect_states(book, 0, held=True)
        if any(member.serves for member in members.values()):
            return
        verdict = force_member(members, seen.known_positions, name)
        running = any(member.supervised and not member.held for member in members.values())
        if running or verdict.chosen != name or _loss_confirmation(verdict) not in ("", _loss_confirmation(wanted)):
            raise WorldError(
                "the state of the members changed while they were being stopped, so no member was bootstrapped",
                where=", ".join(members),
                wanted=wanted.why,
                seen="\n".join(f"{node}: {describe_member(member)}" for node, member in members.items()),
                next="swarmbook recover PARAMS",
                code=Code.RECOVERY_UNDECIDED,
            )
        # The member may run the image of release 0.1.0, which reads only the first line.
        order = sh(
            "cd @{folder} && { echo @{position} $(($(date +%s) + @{limit})); echo @{history}; } > recover.new "
            "&& sync recover.new && mv -T recover.new recover",
            folder=folder,
            position=str(members[name].position),
            limit=limit,
            history="new-history" if verdict.loss else "same-history",
        )
        book.fleet[name].run(order)
        _wait_until_serving(book, [name])
    finally:
        # Ignore a failure, because the recovery instructions expire by themselves.
        with contextlib.suppress(SwarmbookError):
            _remove_recovery_instructions(book, reached)


def _remove_recovery_instructions(book: Book, names: Iterable[str]) -> None:
    script = sh("rm -f @{folder}/hold @{folder}/recover", folder=data_folder(book.params))
    book.fleet.each(lambda host: host.run(script), book.ready(names))


def _loss_confirmation(verdict: Verdict) -> str:
    """Return the text that the operator must type after LOSE to confirm the data loss.

    It is empty if nothing can be lost.
    """
    if verdict.loss is None:
        return ""
    return "UNKNOWN" if verdict.loss.transactions is None else str(verdict.loss.transactions)


def _rejoin(book: Book, names: list[str], stuck: tuple[str, ...]) -> None:
    """Wait until these members serve. Restart the ``stuck`` members that stay outside the primary component."""
    if stuck:
        try:
            _wait_until_serving(book, list(stuck), _REJOIN_GRACE_S)
        except WaitTimeout:
            manager = book.fleet[require_swarm(book)]
            pending = [name for name in stuck if not book.fleet[name].ask(member_state_probe(book.params, name)).serves]
            for name in pending:
                service = service_name(book.params, name)
                run_update(manager, sh("docker service update --force --detach @{service} >/dev/null", service=service))
    first_s = min(_REJOIN_GRACE_S, book.params.wait_timeout / 2)
    try:
        _wait_until_serving(book, names, first_s)
    except WaitTimeout:
        _require_services(book, names)
        _wait_until_serving(book, names, book.params.wait_timeout - first_s)


def _require_services(book: Book, names: list[str]) -> None:
    """Refuse to wait for members that the swarm will not start."""
    try:
        specs = stack.spec_hashes(book.engine(require_swarm(book)), book.params.mariadb_cluster_name)
    except SwarmbookError:
        # Skip the check if the swarm does not respond. Running members can rejoin even while the swarm has no leader.
        return
    if stopped := [service_name(book.params, name) for name in names if not specs.get(name)]:
        raise WorldError(
            "the database is serving, but some members cannot rejoin: their services are removed or scaled to zero",
            where=", ".join(stopped),
            next="swarmbook run PARAMS --from 07",
            code=Code.MEMBER_DOWN,
        )


def _wait_until_serving(book: Book, names: list[str], timeout_s: float | None = None) -> None:
    if not names:
        return

    def poll() -> tuple[bool, str]:
        states = book.fleet.each(lambda host: host.ask(member_state_probe(book.params, host.name), quiet=True), names)
        pending = [f"{name}: {describe_member(member)}" for name, member in states.items() if not member.serves]
        return not pending, "; ".join(pending)

    wait_for(
        f"{join_with_verb(names, 'serves', 'serve')}",
        poll,
        timeout_s=timeout_s or book.params.wait_timeout,
        where=", ".join(names),
        next=f"swarmbook ssh {names[0]} docker service logs --tail 40 {service_name(book.params, names[0])}",
        first_s=0.2,
        progress=TransferProgress(book),
    )


def _serving_positions(members: Mapping[str, MemberState]) -> dict[str, tuple[str, int]]:
    return {
        name: (member.position.uuid, member.position.seqno)
        for name, member in members.items()
        if member.serves and member.position is not None
    }
