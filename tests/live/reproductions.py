"""Read and run the files in ``tests/reproductions``. That folder's README describes their comments."""

import contextlib
import re
import sys
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

import pymysql
from pymysql.constants import CR

from .conftest import until
from .plain_servers import STANDALONE, Servers

FOLDER = Path(__file__).parents[1] / "reproductions"
#: Seconds for which a query is polled.
POLL_S = 60

SUCCESS = "success"
REFUSAL = "a refusal"
CRASH = "a crash"
SAME = "the same as on node 1"
DIFFERENT = "not the same as on node 1"
_REFUSAL_ERROR = 1180
#: A shell adds this to the number of the signal that ended a process.
_SIGNAL_STATUS = 128

#: These comments change how the next statement runs.
POLL = "Poll:"
BACKGROUND = "In the background:"
REPEAT = "Repeat until the background statement ends:"
#: These comments are steps without a statement.
WAIT = "Wait for the background statement."
RESTART = "Restart this node."

_PLACE = re.compile(
    r"On (?:node (?P<node>\d)|the standalone server)(?:, connection (?P<number>\d))?(?:, as (?P<user>\w+))?:"
)


@dataclass(frozen=True)
class Place:
    """A connection to a server."""

    server: int
    number: int = 1
    user: str = "root"


@dataclass
class Step:
    """A statement or another action, and its acceptable results without and with the fault."""

    line: int
    place: Place
    action: str
    sql: str = ""
    expected: list[str] = field(default_factory=lambda: [SUCCESS])
    actual: list[str] = field(default_factory=lambda: [SUCCESS])


@dataclass(frozen=True)
class Reproduction:
    name: str
    series: list[str]
    nodes: int
    options: list[str]
    steps: list[Step]

    @property
    def has_standalone(self) -> bool:
        return any(step.place.server == STANDALONE for step in self.steps)


def read_reproduction(path: Path) -> Reproduction:
    text = path.read_text("utf-8")
    header = dict(re.findall(r"^-- (Affects|Nodes|Options): (.+)$", text, re.MULTILINE))
    steps = _read_steps(text)
    assert any(step.expected != step.actual for step in steps), f"{path.name} shows no fault"
    return Reproduction(
        name=path.stem,
        series=re.findall(r"\d+\.\d+", header["Affects"]),
        nodes=int(header["Nodes"]),
        options=header.get("Options", "").split(),
        steps=steps,
    )


def _read_steps(text: str) -> list[Step]:
    steps: list[Step] = []
    place = Place(server=1)
    delimiter = ";"
    action = ""
    sql = ""
    for number, line in enumerate(text.splitlines(), start=1):
        comment = line.removeprefix("-- ")
        label, _, results = comment.partition(": ")
        if line.startswith("DELIMITER "):
            delimiter = line.split()[1]
        elif not line.startswith("--"):
            sql += f"{line}\n"
            if line.endswith(delimiter):
                steps.append(Step(number, place, action, sql.strip().removesuffix(delimiter)))
                action = ""
                sql = ""
        elif match := _PLACE.fullmatch(comment):
            place = Place(int(match["node"] or STANDALONE), int(match["number"] or 1), match["user"] or "root")
        elif comment in (POLL, BACKGROUND, REPEAT):
            action = comment
        elif comment in (WAIT, RESTART):
            steps.append(Step(number, place, comment))
        elif label == "Expected":
            steps[-1].expected = results.split(" or ")
        elif label == "Actual":
            steps[-1].actual = results.split(" or ")
        elif label == "Result":
            steps[-1].expected = steps[-1].actual = results.split(" or ")
    assert not sql.strip(), f"the last statement has no delimiter: {sql}"
    return steps


class _Run:
    """The connections and background statements of one run."""

    def __init__(self, servers: Servers, pool: ThreadPoolExecutor) -> None:
        self._servers = servers
        self._pool = pool
        self._connections: dict[Place, pymysql.Connection] = {}
        self._background: dict[Place, Future[str]] = {}

    def check(self, step: Step, accepted: list[str]) -> str:
        """Run a step, assert that its result is one of ``accepted``, and return the result."""
        result = self._result_of(step, accepted)
        assert _is_accepted(result, accepted), f"line {step.line} gave {result!r}, not {accepted}: {step.sql}"
        return result

    def finish(self) -> None:
        """Wait for the remaining background statements, and release the sessions' locks."""
        wait(self._background.values())
        self.close()

    def close(self) -> None:
        for connection in self._connections.values():
            if connection.open:
                connection.close()

    def _result_of(self, step: Step, accepted: list[str]) -> str:
        if step.action == RESTART:
            self._servers.restart(step.place.server)
            self._disconnect(step.place.server)
            return SUCCESS
        if step.action == WAIT:
            return self._background.pop(step.place).result()
        if step.action == BACKGROUND:
            self._background[step.place] = self._pool.submit(self._execute, step.place, step.sql)
            return SUCCESS
        if step.action == REPEAT:
            return self._repeat(step)
        if step.action == POLL:
            return self._poll(step, accepted)
        result = self._execute(step.place, step.sql)
        if _is_error(result) or not {SAME, DIFFERENT} & set(accepted):
            return result
        reference = self._execute(Place(server=1), step.sql)
        assert not _is_error(reference), f"line {step.line} gave {reference} on node 1"
        return SAME if result == reference else DIFFERENT

    def _poll(self, step: Step, accepted: list[str]) -> str:
        results = []

        def is_accepted() -> bool:
            results.append(self._execute(step.place, step.sql))
            return results[-1] in accepted

        until(is_accepted, timeout=POLL_S, why=lambda: f"line {step.line} still gives {results[-1]!r}, not {accepted}")
        return results[-1]

    def _repeat(self, step: Step) -> str:
        """Return the first result that is not expected, or else the last result."""
        while True:
            has_ended = all(statement.done() for statement in self._background.values())
            result = self._execute(step.place, step.sql)
            if has_ended or not _is_accepted(result, step.expected):
                return result

    def _execute(self, place: Place, sql: str) -> str:
        try:
            with self._connection(place).cursor() as cursor:
                cursor.execute(sql)
                return _format_rows(cursor.fetchall()) if cursor.description else SUCCESS
        except pymysql.MySQLError as error:
            return self._format_error(place.server, error.args[0])

    def _connection(self, place: Place) -> pymysql.Connection:
        # A node closes its connections when it leaves the cluster.
        if place not in self._connections or not self._connections[place].open:
            self._connections[place] = self._servers.connect(place.server, place.user)
        return self._connections[place]

    def _format_error(self, server: int, code: int) -> str:
        if code == _REFUSAL_ERROR:
            return REFUSAL
        if code == CR.CR_SERVER_LOST and self._has_crashed(server):
            return CRASH
        return f"error {code}"

    def _has_crashed(self, server: int) -> bool:
        until(lambda: self._servers.exit_status(server) is not None or self._servers.accepts_connections(server))
        return (self._servers.exit_status(server) or 0) > _SIGNAL_STATUS

    def _disconnect(self, server: int) -> None:
        for place in [place for place in self._connections if place.server == server]:
            self._connections.pop(place).close()


def _format_rows(rows: tuple[tuple[bytes | None, ...], ...]) -> str:
    lines = (", ".join(map(_format_value, row)) for row in rows)
    return "; ".join(lines) if rows else "no rows"


def _format_value(value: bytes | None) -> str:
    if value is None:
        return "NULL"
    return value.decode(errors="backslashreplace") or "''"


def _is_error(result: str) -> bool:
    return result.startswith("error ") or result in (REFUSAL, CRASH)


def _is_accepted(result: str, accepted: list[str]) -> bool:
    return result in accepted or (SUCCESS in accepted and not _is_error(result))


@contextlib.contextmanager
def _started(servers: Servers, reproduction: Reproduction) -> Iterator[_Run]:
    # The servers end first, because a background statement may never return.
    with contextlib.ExitStack() as cleanup, ThreadPoolExecutor() as pool:
        run = _Run(servers, pool)
        cleanup.callback(run.close)
        with servers.running(reproduction.nodes, reproduction.options, standalone=reproduction.has_standalone):
            try:
                yield run
            except BaseException:
                sys.stdout.write(servers.logs())
                raise


def assert_shows_fault(servers: Servers, reproduction: Reproduction) -> None:
    """Assert that every step up to a crash has its actual result."""
    with _started(servers, reproduction) as run:
        for step in reproduction.steps:
            if run.check(step, step.actual) == CRASH:
                break


def assert_is_correct(servers: Servers, reproduction: Reproduction) -> None:
    """Assert that every step up to a refusal has its expected result, and that the nodes then form one equal cluster."""
    with _started(servers, reproduction) as run:
        for step in reproduction.steps:
            if run.check(step, step.expected) == REFUSAL:
                break
        run.finish()
        nodes = range(1, reproduction.nodes + 1)
        dumps = [servers.dump(node) for node in nodes]
        for node, dump in zip(nodes, dumps):
            assert servers.status(node, "wsrep_local_state_comment") == "Synced"
            assert servers.status(node, "wsrep_cluster_size") == str(reproduction.nodes)
            assert dump == dumps[0], f"nodes 1 and {node} differ in {set(dump) ^ set(dumps[0])}"
            assert servers.last_gtid_number(node) == servers.last_gtid_number(1)
