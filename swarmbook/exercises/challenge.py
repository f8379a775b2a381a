"""Start, check and reset a challenge. docs/notebooks.md#exercises describes the commands."""

import contextlib
import textwrap
import time
from collections.abc import Callable

from swarmbook.api import functions
from swarmbook.api.planning import plan_with_progress
from swarmbook.api.selection import for_command
from swarmbook.api.session import Session
from swarmbook.base.errors import ConfirmationMissing, LockHeld, UsageError, WaitTimeout, WorldError
from swarmbook.base.hints import insert_params_file
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.exercises.challenge_lab import Lab, require_lab
from swarmbook.exercises.incidents import Attempt, reset_steps, result_checks, solved_challenges
from swarmbook.model.checks import CheckTable
from swarmbook.model.health import MachineState
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases.drill.lab import machines_of
from swarmbook.phases.recovery.collect import collect_states

__all__ = ["check", "debrief", "hint", "reset", "start", "symptom", "wait_for_service"]

#: Seconds to wait for a lab that should already be healthy to pass its checks.
_SETTLE_S = 30.0


def _current_attempt(book: Book) -> Attempt:
    require_lab(book.params)
    attempt = Attempt.load(book.cluster.folder)
    if attempt is None:
        raise UsageError("no challenge has been started", where=book.cluster.name, next="swarmbook challenge PARAMS")
    if not attempt.started:
        raise UsageError(
            "the challenge did not finish starting", where=book.cluster.name, next="swarmbook challenge PARAMS --reset"
        )
    return attempt


def _paragraph(book: Book, attempt: Attempt, text: str) -> str:
    filled = insert_params_file(attempt.fill_placeholders(text, book.params))
    return textwrap.fill(filled, 100, break_long_words=False, break_on_hyphens=False)


def _new_lab(book: Book, name: str | None, seed: int | None) -> Lab:
    lab = Lab(
        book,
        Attempt.new(
            name,
            seed,
            members=book.params.members(),
            mtu=0,
            now=time.time(),
            completed=solved_challenges(book.cluster.folder),
        ),
    )
    lab.attempt.mtu = max(int(lab.run(node, "cat /sys/class/net/eth0/mtu")) for node in lab.attempt.nodes)
    return lab


def start(book: Book, name: str | None = None, seed: int | None = None) -> str:
    """Break a healthy lab, and return the symptom. Without a name or a seed, the challenge is random.

    Raises:
        UsageError: The cluster is not a lab with three members, the name is unknown, or the previous challenge has
            not been solved or reset.
        WaitTimeout: The lab is not healthy.
    """
    require_lab(book.params)
    folder = book.cluster.folder
    with book.cluster.lock("challenge"):
        if (earlier := Attempt.load(folder)) and not earlier.solved:
            raise UsageError(
                f"the current challenge ({earlier.label}) is not solved yet",
                where=book.cluster.name,
                next="swarmbook challenge PARAMS --check; or, to abandon it: swarmbook challenge PARAMS --reset",
            )
        lab = _new_lab(book, name, seed)
        lab.wait_until_passed(lab.node_checks, _SETTLE_S)
        lab.create_table()
        lab.wait_until_passed(lab.service_checks, _SETTLE_S)
        lab.attempt.save(folder)
        lab.place_orders()
        lab.perform(lab.attempt.incident.inject)
        lab.wait("the symptom appears", lambda: (not all(each.ok for each in lab.service_checks()), "still healthy"))
        lab.attempt.started = time.time()
        lab.attempt.save(folder)
    return symptom(book)


def symptom(book: Book) -> str:
    """Return the current challenge's symptom, worded as a user's problem report."""
    attempt = _current_attempt(book)
    text = f"Challenge: {attempt.label}\n\n{_paragraph(book, attempt, attempt.incident.symptom)}"
    if not attempt.solved and attempt.name in solved_challenges(book.cluster.folder):
        text += "\n\nYou have solved this challenge before. Without a name or a seed, unsolved challenges come first."
    return text


def hint(book: Book) -> str:
    """Reveal one more hint, and return all hints so far. Hints after the challenge is solved are not counted."""
    attempt = _current_attempt(book)
    hints = attempt.incident.hints
    if not attempt.solved:
        attempt.hints = min(attempt.hints + 1, len(hints))
        attempt.save(book.cluster.folder)
    shown = enumerate(hints if attempt.solved else hints[: attempt.hints], 1)
    return "\n".join(_paragraph(book, attempt, f"Hint {number} of {len(hints)}: {text}") for number, text in shown)


def debrief(book: Book) -> str:
    """Return the cause and the best fix. If the challenge is unsolved, record that the learner saw the answer early."""
    attempt = _current_attempt(book)
    attempt.spoiled = attempt.spoiled or not attempt.solved
    attempt.save(book.cluster.folder)
    commands = [
        ("In a terminal:" if host == "local" else f"On {host}:")
        + "\n"
        + textwrap.indent(insert_params_file(script), "  ")
        for host, script in attempt.commands(attempt.incident.solution, book.params)
    ]
    return "\n\n".join([f"Debrief: {attempt.name}", _paragraph(book, attempt, attempt.incident.debrief), *commands])


def wait_for_service(book: Book) -> None:
    """Wait until the service is back, or for ``wait_timeout``."""
    lab = Lab(book, _current_attempt(book))
    with contextlib.suppress(WaitTimeout):
        lab.wait_until_passed(lab.service_checks)


@look(sentence="Tested the application's access, and compared the orders with the journal.")
def check(book: Book) -> CheckTable:
    """Check that the service is back and that no acknowledged commit is lost."""
    lab = Lab(book, _current_attempt(book))
    service = lab.service_checks()
    found = lab.order_ids_by_member(service)
    # Reload the attempt, because the learner may have asked for a hint during the checks.
    attempt = _current_attempt(book)
    result = result_checks(attempt, service, found, time.time())
    attempt.save(book.cluster.folder)
    advice = "if a member is still rejoining, check again; for a hint: swarmbook challenge PARAMS --hint"
    if all(each.ok for each in service):
        advice = "recover the missing orders, or read the cause: swarmbook challenge PARAMS --debrief"
    return CheckTable([*service, *result], advice)


def reset(params: Params, say: Callable[[str], None], *, yes: bool = False) -> int:
    """Remove all faults. If the lab is still not healthy, rebuild it after confirmation.

    Args:
        params: The lab's parameters.
        say: Receives progress messages.
        yes: Do not ask before data is discarded.

    Returns:
        The exit code.
    """
    require_lab(params)
    with Book("", params) as book:
        folder = book.cluster.folder
        code = 0
        running = {machine.name for machine in machines_of(book).all() if machine.state is MachineState.RUNNING}
    if not running >= set(params.nodes) and (code := functions.run(params, last=PhaseId.POST_PROVISION).exit_code):
        return code
    try:
        with Book("", params) as book:
            _repair(book, params, say, yes)
    except ConfirmationMissing as error:
        raise ConfirmationMissing(
            "the recovery was not confirmed, so the lab is still down",
            where=error.where,
            next="repeat the command in a terminal, or: swarmbook challenge PARAMS --reset --yes",
        ) from None
    except LockHeld:
        raise
    except WorldError as error:
        say(f"The lab must be rebuilt: {error.what}: {error.seen}")
        code = Session(*for_command("rebuild", params), "rebuild", yes=yes).run().exit_code
    if not code:
        Attempt.forget(folder)
    return code


def _repair(book: Book, params: Params, say: Callable[[str], None], yes: bool) -> None:
    lab = _new_lab(book, None, 0)
    with contextlib.suppress(WorldError):  # a damaged challenge file must not prevent a reset
        if earlier := Attempt.load(book.cluster.folder):
            lab.attempt.mtu = earlier.mtu
            lab.attempt.created = earlier.created
    with book.cluster.lock("challenge"):
        lab.perform(reset_steps("machines"))
    members = collect_states(book)
    if not any(member.serves for member in members.values()):
        ranks = {
            name: (len(member.forks), member.position.seqno)
            for name, member in members.items()
            if member.usable and member.position
        }
        chosen = params.model_copy(update={"recover_member": max(ranks, key=ranks.__getitem__, default="")})
        digest = plan_with_progress(chosen, [PhaseId.RECOVER], book.cluster).digest if yes else None
        if not Session(chosen, [PhaseId.RECOVER], "recover", approve=digest).run().ok:
            raise WorldError("the recovery failed", seen="see the error above", next="swarmbook rebuild PARAMS")
    with book.cluster.lock("challenge"):
        lab.wait_until_passed(lab.node_checks)
        lab.perform(reset_steps("members"))
        lab.create_table()
        lab.wait_until_passed(lab.service_checks, _SETTLE_S)
        lab.run(lab.attempt.nodes[0], "@{mariadb} @{database} -e 'DROP TABLE challenge_orders'")
        forked = f"find @{{data}} -maxdepth 1 -name 'forked-*' -newerct @{lab.attempt.created:.0f}"
        for node in lab.attempt.nodes:
            if paths := lab.run(node, forked).split():
                say(f"Deleting the data that {node} set aside during the challenge: {', '.join(paths)}")
                lab.run(node, f"{forked} -exec rm -rf {{}} +")
