"""Track the members' state changes during a step."""

import contextlib
import math
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.render.drawing import draw_member_states
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe

#: A Unix timestamp and a state.
StateChange = tuple[float, str]
#: Display names for Galera's node states (https://galeracluster.com/library/documentation/node-states.html). "starting"
#: is shown before a member reaches any of these states, and while the bootstrap member restarts to join the others.
_STATE_NAMES = {
    "JOINER": "Joiner",
    "JOINED": "Joined",
    "SYNCED": "Synced",
    "DONOR/DESYNCED": "Donor",
    "CLOSED": "starting",
}
#: Seconds of log to read from before the step began, to allow for clock skew and to find the initial state.
_LOG_MARGIN_S = 120


@contextlib.contextmanager
def show_state_timeline(book: Book) -> Iterator[None]:
    """Draw a timeline of the members' states from ``book.samples`` when the context exits, even after an error."""
    book.samples.clear()
    interrupted = True  # after Ctrl-C, do not wait for the nodes
    try:
        yield
        interrupted = False
    except SwarmbookError:
        interrupted = False
        raise
    finally:
        if book.samples:
            shifts = {} if interrupted else _logged_changes(book, time.time() - book.samples[0][0] + _LOG_MARGIN_S)
            show_picture(
                draw_member_states(timeline(book.samples, shifts), "Member states during startup"),
                "member states during startup",
            )


def _logged_changes(book: Book, since: float) -> Mapping[str, Sequence[StateChange]]:
    """Read the state changes from each member's log.

    Return an empty result if a node does not respond. The step itself reports the unresponsive node.
    """
    try:
        return book.fleet.each(
            lambda host: host.ask(
                _state_changes_probe(service_name(book.params, host.name), since), quiet=True, timeout_s=10
            ),
            book.params.members(),
        )
    except SwarmbookError:
        return {}


def _state_changes_probe(service: str, since: float) -> Probe[Sequence[StateChange]]:
    """Build a probe for the state changes that a member logged in the last ``since`` seconds."""
    script = sh(
        "for c in $(@!{running} -q); do docker logs --timestamps --since @{since} $c 2>&1 | sed -nE @{shift}; done | as shifts",
        running=docker_ps_command(service),
        since=f"{since:.0f}s",
        shift=r"s/^([^ ]+) .*Shifting [A-Z/]+ -> ([A-Z/]+).*/\1 \2/p",
    )
    return Probe(script, lambda facts: parse_state_changes("\n".join(facts["shifts"])))


def parse_state_changes(output: str) -> list[StateChange]:
    """Parse state changes from lines that hold a Docker timestamp and a Galera state."""
    changes = []
    for line in output.splitlines():
        timestamp, _, galera_state = line.partition(" ")
        if galera_state in _STATE_NAMES:
            changes.append((datetime.fromisoformat(timestamp).timestamp(), _STATE_NAMES[galera_state]))
    return changes


def timeline(
    samples: Sequence[tuple[float, str, str]], shifts: Mapping[str, Sequence[StateChange]]
) -> list[tuple[float, str, str]]:
    """Merge sampled and logged states into one timeline, in seconds since the first sample.

    Args:
        samples: Unix timestamp, member and state, from polling. Samples lag, and are missing during a state transfer.
        shifts: The state changes in each member's log. Samples after a member's first logged change are ignored.
    """
    started = samples[0][0]
    lanes: list[tuple[float, str, str]] = []
    for name in dict.fromkeys([*shifts, *(name for _, name, _ in samples)]):
        logged = sorted(shifts.get(name, ()))
        earlier = [state for timestamp, state in logged if timestamp < started]
        later = [(timestamp, state) for timestamp, state in logged if timestamp >= started]
        sampled = [(timestamp, state) for timestamp, member, state in samples if member == name]
        if not sampled and not logged:
            continue
        if earlier:
            sampled = [(started, earlier[-1])]
        elif not sampled:
            # The member has no samples and no earlier state changes, so assume that it was Synced from the start.
            sampled = [(started, "Synced")]
        first = later[0][0] if later else math.inf
        sampled_before = [change for change in sampled if change[0] < first]
        lanes += [(timestamp - started, name, state) for timestamp, state in [*sampled_before, *later]]
    lanes.sort(key=lambda lane: lane[0])
    timestamp, name, state = lanes[-1]
    return [
        *lanes,
        (max(timestamp, samples[-1][0] - started), name, state),
    ]  # extend the last state to the end of the step
