"""Five experiments on a lab. Each requires a prediction, which :func:`compare` then checks against the observation."""

# ruff: noqa: S608 - only the constant name of the database is inserted into statements

import re
import threading
import time
from collections.abc import Callable, Mapping
from concurrent import futures
from dataclasses import dataclass

from swarmbook import Book, Check, look, sh
from swarmbook.base.errors import UsageError
from swarmbook.book.display import display, show_picture
from swarmbook.components.galera.probe import member_probe
from swarmbook.exercises.bench import DATABASE, ExperimentLab, Session, experiment_lab
from swarmbook.exercises.preconditions import require_lab
from swarmbook.model.checks import CheckTable, Table, equal
from swarmbook.render.curves import Curve, draw_curves

__all__ = ["Outcome", "compare", "conflict", "flow_control", "fresh_read", "quorum", "stale_read", "state_transfer"]

_SELECT_BALANCE = f"SELECT balance FROM {DATABASE}.account"
_WITHDRAW = f"UPDATE {DATABASE}.account SET balance = balance - {{}} WHERE id = 1".format
#: The duration of each stage of an experiment, in seconds: how long a member lags, and how long each part of a plot
#: lasts.
_STAGE_S = 2.0
_SAMPLE_S = 0.25

Points = list[tuple[float, float]]


@dataclass(frozen=True)
class Outcome:
    """The result of an experiment.

    Args:
        observed: The prediction that came true.
        choices: The explanation of each possible prediction.
    """

    observed: str
    choices: Mapping[str, str]


def _parse_prediction(prediction: object, choices: Mapping[str, str]) -> str:
    choice = str(prediction).strip().lower()
    if choice not in choices:
        raise UsageError(
            "make a prediction first",
            wanted=" or ".join(f'"{each}"' for each in choices),
            seen=f'"{prediction}"',
            next="set prediction in the notebook's first code cell, run that cell, and then run this cell again",
        )
    return choice


def _run(book: Book, work: Callable[[ExperimentLab], tuple[str, Table]]) -> str:
    """Run an experiment as a recorded step that shows its table, and return its observation."""
    require_lab(book)
    observed = ""

    @look(traces=f"the database {DATABASE}. All members are Synced")
    def experiment(book: Book) -> Table:
        nonlocal observed
        with experiment_lab(book) as lab:
            observed, table = work(lab)
        return table

    experiment(book)
    return observed


def _experiment(
    choices: Mapping[str, str],
) -> Callable[[Callable[[ExperimentLab], tuple[str, Table]]], Callable[[Book, str], Outcome]]:
    """Return a decorator that turns a measuring function into an experiment: a function of a book and a prediction."""

    def decorate(work: Callable[[ExperimentLab], tuple[str, Table]]) -> Callable[[Book, str], Outcome]:
        def run(book: Book, prediction: str) -> Outcome:
            _parse_prediction(prediction, choices)
            return Outcome(_run(book, work), choices)

        run.__doc__ = work.__doc__
        return run

    return decorate


def _record_check(book: Book, check: Check, advice: str) -> None:
    look(hosts=1)(lambda _: CheckTable([check], advice))(book)


def compare(book: Book, prediction: str, outcome: Outcome) -> None:
    """Record a prediction beside an experiment's outcome, and explain it. A wrong prediction is not a failure."""
    choice = _parse_prediction(prediction, outcome.choices)
    explanation = outcome.choices[choice]
    note = "prediction confirmed" if choice == outcome.observed else "prediction not confirmed"
    look(hosts=1)(lambda _: Table(["expected", "actual", "result"], [[choice, outcome.observed, note]]))(book)
    display({"text/plain": explanation, "text/markdown": explanation}, raw=True)


def _plot(series: Mapping[str, Points], title: str) -> None:
    drawn = [Curve(name, points) for name, points in series.items()]
    show_picture(draw_curves(drawn, title, elapsed=True), f"plot: {title}")


def _run_statements(*steps: tuple[str, Session, str]) -> Table:
    rows = [
        (f"{name} on {session.node}", statement.replace(f"{DATABASE}.", ""), session.attempt(statement))
        for name, session, statement in steps
    ]
    return Table(["session", "statement", "result"], rows)


@_experiment(
    {
        "a": "Row locks are local to a member, so updating first gives A no priority. The order of the commits decides.",
        "b": "B's changes are replicated first, so B passes certification. A changed the same row, and gets error 1213.",
        "both": "Both commits would overwrite each other's update. Certification detects the common row and rejects one.",
    }
)
def conflict(lab: ExperimentLab) -> tuple[str, Table]:
    """Update one row on two members at once."""
    with lab.session(lab.writer) as a, lab.session(lab.target) as b:
        table = _run_statements(
            ("A", a, "BEGIN"),
            ("B", b, "BEGIN"),
            ("A", a, _WITHDRAW(10)),
            ("B", b, _WITHDRAW(20)),
            ("B", b, "COMMIT"),
            ("A", a, "COMMIT"),
            ("A", a, "SET SESSION wsrep_sync_wait = 1"),
            ("A", a, _SELECT_BALANCE),
        )
    committed = [session[0].lower() for session, *rest in table.rows if rest == ["COMMIT", "OK"]]
    return "both" if len(committed) == 2 else "".join(committed) or "neither", table


def _read_after_write(lab: ExperimentLab, setting: str) -> tuple[str, Table]:
    """Commit on the writer, and read on a member that lags for a short time."""
    with lab.session(lab.writer) as a, lab.session(lab.target) as b, futures.ThreadPoolExecutor(1) as pool:

        def read() -> tuple[str, float]:
            began = time.monotonic()
            return b.run(_SELECT_BALANCE), time.monotonic() - began

        rows = _run_statements(("B", b, setting)).rows if setting else []
        with lab.lagging_target():
            rows += _run_statements(("A", a, _WITHDRAW(10)), ("A", a, _SELECT_BALANCE)).rows
            reading = pool.submit(read)
            futures.wait([reading], timeout=_STAGE_S)
        balance, seconds = reading.result()
    rows.append([f"B on {b.node}", _SELECT_BALANCE.replace(f"{DATABASE}.", ""), f"{balance}, after {seconds:.2f} s"])
    return "old" if balance == "100" else "new", Table(["session", "statement", "result"], rows)


@_experiment(
    {
        "old": "A commit waits until the members have received the changes, but not until they have applied them.",
        "new": "The member has received the commit, but has not applied it. With wsrep_sync_wait = 0, a read does not wait for that.",
        "error": "A member that lags slightly is still Synced, and answers from the data that it has.",
    }
)
def stale_read(lab: ExperimentLab) -> tuple[str, Table]:
    """Read on a lagging member, without waiting for earlier commits."""
    return _read_after_write(lab, "")


def fresh_read(book: Book, setting: str) -> None:
    """Repeat the stale read after the learner's ``SET SESSION`` statement.

    Raises:
        CheckFailed: The read was still stale.
    """
    setting = str(setting).strip().rstrip(";")
    if not re.fullmatch(r"SET\s+(SESSION\s+)?\w+\s*=\s*\w+", setting, re.IGNORECASE):
        raise UsageError(
            "enter a statement that sets one variable for the reading session only",
            wanted="SET SESSION name = value",
            seen=f'"{setting}"',
            next="change setting in this cell, and run it again",
        )
    observed = _run(book, lambda lab: _read_after_write(lab, setting))
    advice = (
        "The read did not wait. wsrep_sync_wait is a bit mask: 1 covers SELECT, 2 covers UPDATE and DELETE, "
        "and 4 covers INSERT and REPLACE. Change setting, and run this cell again."
    )
    _record_check(book, equal("cluster", "balance that B read", "new", observed), advice)


@_experiment(
    {
        "nothing": "A member without a quorum cannot know whether its data is current, so it refuses reads and writes.",
        "reads": "The majority keeps committing, so the member's data is out of date. It refuses reads unless wsrep_dirty_reads is ON.",
        "everything": "Writes on both sides would create two histories that cannot be merged. Only the majority continues.",
    }
)
def quorum(lab: ExperimentLab) -> tuple[str, Table]:
    """Cut one member off from the others, and query both sides."""
    began = time.monotonic()
    count = len(lab.nodes)
    sizes: dict[str, Points] = {lab.writer: [], lab.target: []}

    def reach(majority: str, minority: str) -> tuple[bool, str]:
        states = []
        for node, points in sizes.items():
            status = lab.status(node)
            size = status.get("wsrep_cluster_size", "0")
            points.append((time.monotonic() - began, int(size)))
            states.append(f"{status.get('wsrep_cluster_status', 'no response').lower()} {size}")
        return states == [majority, minority], " and ".join(states)

    unsplit = f"primary {count}"
    reach(unsplit, unsplit)
    with lab.isolated_target():
        lab.wait("the cluster has split", lambda: reach(f"primary {count - 1}", "non-primary 1"))
        with lab.session(lab.writer) as a, lab.session(lab.target) as b:
            table = _run_statements(
                ("majority", a, _WITHDRAW(10)),
                ("majority", a, _SELECT_BALANCE),
                ("minority", b, _SELECT_BALANCE),
                ("minority", b, _WITHDRAW(20)),
                ("minority", b, "SHOW STATUS LIKE 'wsrep_cluster_status'"),
                ("minority", b, "SET SESSION wsrep_dirty_reads = ON"),
                ("minority", b, _SELECT_BALANCE),
            )
    lab.wait("the member has rejoined", lambda: reach(unsplit, unsplit))
    _plot(sizes, "wsrep_cluster_size on each side of the partition")
    reads, writes = (not result.startswith("ERROR") for _, _, result in table.rows[2:4])
    if writes:
        return "everything", table
    if reads:
        return "reads", table
    return "nothing", table


def _rejoin(lab: ExperimentLab, *, empty: bool) -> tuple[str, Points]:
    """Restart a member that has missed 1,000 rows. Return the transfer method and the MiB received over time."""
    with lab.stopped_target(empty=empty):
        _add_rows(lab, 1000)
    began = time.monotonic()
    received = [(0.0, 0.0)]

    def synced() -> tuple[bool, str]:
        state = lab.status(lab.target).get("wsrep_local_state_comment", "starting")
        if counts := re.findall(r"eth\d+:\s*(\d+)", lab.run_in_member(lab.target, sh("cat /proc/net/dev"))):
            received.append((time.monotonic() - began, sum(map(int, counts)) / 2**20))
        return state == "Synced", state

    lab.wait(f"the member on {lab.target} is Synced", synced)
    lab.wait_healthy()
    member = lab.book.fleet[lab.target].ask(member_probe(lab.book.params, lab.target, port=False))
    return member.transfer[:3].upper() if member.transfer.startswith(("IST", "SST")) else "unknown", received


def _add_rows(lab: ExperimentLab, count: int) -> None:
    lab.book.sql(f"INSERT INTO {DATABASE}.log (note) SELECT REPEAT('x', 200) FROM {DATABASE}.seq_1_to_{count}")


@_experiment(
    {
        "ist": "The donor still has the missed transactions in its cache (gcache), so it sends only those.",
        "sst": "An SST is needed only if the joiner has no usable data, or the donor's cache no longer holds the missed transactions.",
    }
)
def state_transfer(lab: ExperimentLab) -> tuple[str, Table]:
    """Restart a member once with its data, and once without."""
    _add_rows(lab, 50_000)
    lab.book.sql(f"SELECT COUNT(*) FROM {DATABASE}.log", member="all")
    runs = {"data kept": _rejoin(lab, empty=False), "data deleted": _rejoin(lab, empty=True)}
    _plot({name: received for name, (_, received) in runs.items()}, "MiB received by the joiner")
    rows = [(name, method, f"{points[-1][1]:.1f}", f"{points[-1][0]:.1f}") for name, (method, points) in runs.items()]
    return runs["data kept"][0].lower(), Table(["restart", "transfer", "MiB received", "seconds until Synced"], rows)


@_experiment(
    {
        "pause": "When its receive queue exceeds the limit (gcs.fc_limit), the slow member pauses commits on all members.",
        "continue": "The slow member would fall behind without limit. Galera pauses the writers instead, which is called flow control.",
        "evict": "Galera evicts only members that stop responding on the network. This member responds, but applies slowly.",
    }
)
def flow_control(lab: ExperimentLab) -> tuple[str, Table]:
    """Commit at a steady rate while one member stops applying."""
    began = time.monotonic()
    stop = threading.Event()
    commits: list[float] = []
    total: Points = []
    queue: Points = []
    rows = []
    with lab.session(lab.writer) as a, lab.session(lab.target) as b, futures.ThreadPoolExecutor(1) as pool:

        def write() -> None:
            statement = f"INSERT INTO {DATABASE}.log VALUES ()"
            with a.in_bulk(statement):
                while not stop.wait(0.02):
                    a.run(statement)
                    commits.append(time.monotonic())

        def sample() -> int:
            if writing.done():
                writing.result()
            queue.append((time.monotonic() - began, b.status_counter("wsrep_local_recv_queue")))
            total.append((time.monotonic() - began, len(commits)))
            return int(queue[-1][1])

        def stage(name: str) -> None:
            start = time.monotonic()
            before = len(commits)
            while time.monotonic() - start < _STAGE_S:
                time.sleep(_SAMPLE_S)
                sample()
            rate = (len(commits) - before) / (time.monotonic() - start)
            rows.append((name, f"{rate:.0f}", sample(), b.status_counter("wsrep_flow_control_sent") - sent))

        def throttled() -> tuple[bool, str]:
            length = sample()
            return b.status_counter(
                "wsrep_flow_control_sent"
            ) > earlier or length > 500, f"{length} transactions queued"

        sent = b.status_counter("wsrep_flow_control_sent")
        writing = pool.submit(write)
        try:
            stage("all members apply")
            earlier = b.status_counter("wsrep_flow_control_sent")
            with lab.lagging_target():
                lab.wait("the receive queue is full", throttled)
                stage(f"{lab.target} does not apply")
                paused = b.status_counter("wsrep_flow_control_sent") > earlier
                evicted = b.status_counter("wsrep_cluster_size") < len(lab.nodes)
            stage(f"{lab.target} applies again")
        finally:
            stop.set()
        writing.result()
    _plot({"commits": total}, f"Total commits on {lab.writer}")
    _plot({"queue": queue}, f"wsrep_local_recv_queue on {lab.target}")
    table = Table(["stage", "commits per second", "receive queue", "pause requests sent"], rows)
    if evicted:
        return "evict", table
    if paused:
        return "pause", table
    return "continue", table
