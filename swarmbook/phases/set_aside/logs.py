"""Read the transactions in a datadir's binary logs, as ``mariadb-binlog`` prints them."""

import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

_LOG_NAME = re.compile(r"binlog\.[0-9]{6,10}")
_EVENT_HEADER = re.compile(rb"#(\d{6} +\d+:\d\d:\d\d) server id \d+ +end_log_pos (\d+)(?: CRC32 0x\w+)? *\t(\w+)(.*)")
_GTID = re.compile(rb" (\d+)-\d+-(\d+)")
#: These events belong to no transaction.
_LOG_EVENTS = (b"Start", b"Gtid", b"Binlog", b"Rotate", b"Stop")
#: Ends a session setting, which the program prints only if it has changed, or stands on the line after a statement.
_DELIMITER = b"/*!*/;"
#: Only the member that received a transaction may have logged these statements.
_CONTROL_STATEMENT = re.compile(rb"(COMMIT$|SAVEPOINT `)")
_TRAILER = b"DELIMITER ;"
#: Docker's default log driver would keep a copy of the rows.
_DOCKER_RUN = (
    "docker run --rm --network=none --log-driver=none --no-healthcheck --user=mysql --cap-drop=ALL --read-only "
    "--tmpfs=/tmp --entrypoint=mariadb-binlog"
)
# A log begins with four magic bytes and the time of its creation.
_LOGS_SCRIPT = """cd @{datadir} || exit 1
logs=$(find . -maxdepth 1 -name 'binlog.*[0-9]' -printf '%f %s\\n') || exit 1
echo "$logs" | sort -V | as logs
first=$(echo "$logs" | sort -V | head -n 1 | cut -d ' ' -f 1)
{ [ -z "$first" ] || od -An -tu4 -j4 -N4 "$first"; } | as created"""


@dataclass(frozen=True)
class LogFiles:
    """The sizes of a datadir's binary logs by name, oldest first, and the Unix time at which the oldest began."""

    sizes: Mapping[str, int] = field(default_factory=dict)
    created: int = 0


def log_files_probe(datadir: str) -> Probe[LogFiles]:
    """Build a probe for the binary logs in a datadir."""

    def read(facts: Facts) -> LogFiles:
        entries = (entry.rpartition(" ") for entry in facts["logs"])
        sizes = {name: number(size) for name, _, size in entries if _LOG_NAME.fullmatch(name)}
        return LogFiles(sizes, number("".join(facts["created"]).strip() or 0))

    return Probe(sh(_LOGS_SCRIPT, datadir=datadir), read)


@dataclass
class Transaction:
    """A transaction in a binary log.

    Args:
        number: The sequence number of its GTID.
        text: The lines that ``mariadb-binlog`` prints for it.
        changes: Its start time, and the lines with its rows and statements. They are the same on every member.
    """

    domain: int
    number: int
    text: list[bytes] = field(default_factory=list)
    changes: list[bytes] = field(default_factory=list)

    def digest(self) -> bytes:
        """Identify the transaction without its GTID, which the cluster may have given to another transaction."""
        return hashlib.blake2b(b"\n".join(self.changes), digest_size=12).digest()


class Parser:
    """Splits the output for one log into transactions. The output can arrive in chunks of any size."""

    def __init__(self, on_transaction: Callable[[Transaction], None]) -> None:
        #: The position in the log up to which events were printed.
        self.position = 0
        self._on_transaction = on_transaction
        self._transaction: Transaction | None = None
        self._rest = bytearray()
        self._event_time = b""
        self._in_statement = False

    def feed(self, chunk: bytes) -> None:
        """Parse the next chunk."""
        complete, newline, rest = chunk.rpartition(b"\n")
        if newline:
            for text in (bytes(self._rest) + complete).split(b"\n"):
                self._parse_line(text)
            self._rest.clear()
        self._rest += rest

    def end_transaction(self) -> None:
        """Pass on the current transaction, unless it has changed nothing."""
        if self._transaction is not None and self._transaction.changes:
            self._on_transaction(self._transaction)
        self._transaction = None

    def _parse_line(self, text: bytes) -> None:
        is_change = False
        if header := _EVENT_HEADER.match(text):
            self._begin_event(*header.groups())
        elif self._in_statement:
            self._in_statement = text != _DELIMITER
            is_change = not text.endswith(_DELIMITER) and not _CONTROL_STATEMENT.match(text)
        elif text == _TRAILER:
            self.end_transaction()
        else:
            is_change = text.startswith(b"###")
        if (transaction := self._transaction) is not None:
            transaction.text.append(text)
            if is_change:
                if not transaction.changes:
                    transaction.changes.append(self._event_time)
                transaction.changes.append(text)

    def _begin_event(self, time: bytes, end: bytes, kind: bytes, details: bytes) -> None:
        self._event_time = time
        self._in_statement = kind.startswith(b"Query")
        # The events inside a transaction may have no position.
        self.position = int(end) or self.position
        if kind in _LOG_EVENTS:
            self.end_transaction()
        elif kind == b"GTID" and (gtid := _GTID.match(details)):
            self.end_transaction()
            self._transaction = Transaction(domain=int(gtid[1]), number=int(gtid[2]))


@dataclass(frozen=True)
class Logs:
    """The binary logs in a datadir on a node, and the image that reads them."""

    host: Host
    datadir: str
    files: LogFiles
    image: str
    timeout_s: float

    def read(self, on_transaction: Callable[[Transaction], None]) -> list[str]:
        """Pass on every transaction in order, and return the names of the logs that could not be read to their end."""
        incomplete = []
        for name, size in self.files.sizes.items():
            parser = Parser(on_transaction)
            command = sh(
                "@{run} --volume @{datadir}:/logs:ro @{image} --no-defaults --verbose --base64-output=decode-rows @{log}",
                run=_DOCKER_RUN.split(),
                datadir=self.datadir,
                image=self.image,
                log=f"/logs/{name}",
            )
            flow = CommandStreams(sink=parser.feed)
            output = self.host.run(command, check=False, quiet=True, timeout_s=self.timeout_s, flow=flow)
            parser.end_transaction()
            # In a log that was never closed, the program takes any damage for the end, and exits with 0.
            if not output.ok or parser.position < size % (1 << 32):
                incomplete.append(name)
        return incomplete
