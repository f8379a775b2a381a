"""Check the logs of the stopped members for commits that a restore would discard.

An application can commit until its member stops, so only these logs show that a restore has every commit.
"""

from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.components.backup.binlog import InvalidStream, Reader, Statement
from swarmbook.components.backup.logs import stream_logs_command
from swarmbook.components.galera.data import data_folder
from swarmbook.model.pitr import RecoveryTarget, parse_target
from swarmbook.phases.restore.source import RestoreSource
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, number

#: A writer that stops hands over its role with this statement.
_ELECTION_STATEMENT = "UPDATE swarmbook.writer SET "
_LOGS_SCRIPT = """cd @{folder} && grep -qs @{uuid_line} grastate.dat || exit 0
ls -r | sed -n 's/^binlog[.]\\([0-9]*\\)$/\\1/p' | head -n 2000 | as numbers"""


def _logs_probe(folder: str, cluster_uuid: str) -> Probe[list[str]]:
    """Build a probe for a data directory's binary logs, newest first. Data of another history counts as having none."""
    script = sh(_LOGS_SCRIPT, folder=folder, uuid_line=f"^uuid: *{cluster_uuid}")
    return Probe(script, lambda facts: [f"binlog.{number(text):06}" for text in facts.get("numbers", ())])


def require_no_commits_in_logs(book: Book, source: RestoreSource, nodes: list[str]) -> None:
    """Raise UsageError unless the logs of the stopped members on these nodes end at the restore's target."""
    folder = f"{data_folder(book.params)}/data"
    probe = _logs_probe(folder, source.snapshot.cluster_uuid)
    logs = book.fleet.each(lambda host: host.ask(probe), nodes)
    if not any(logs.values()) or not source.target:
        raise _later_commits_error("no binary log that continues the backup", nodes)
    target = parse_target(source.target)
    for node, names in logs.items():
        try:
            later = _find_later_commit(book, node, folder, names, target)
        except InvalidStream as error:
            raise _later_commits_error(str(error), [node]) from None
        if later:
            raise _later_commits_error(f"GTID {target.source}-{later}", [node])


def _find_later_commit(book: Book, node: str, folder: str, logs: list[str], target: RecoveryTarget) -> int:
    """Read logs, newest first. Return the number of a transaction after the target, or 0 if there are only elections."""
    for name in logs:
        statements: list[Statement] = []
        reader = Reader(target.source, after=target.number, on_statement=statements.append)
        flow = CommandStreams(sink=reader.feed)
        book.fleet[node].run(stream_logs_command(folder, [name]), flow=flow, timeout_s=book.params.backup_timeout)
        if not (span := reader.end().span):
            continue
        elections = {statement.number for statement in statements if statement.text.startswith(_ELECTION_STATEMENT)}
        later = range(max(span[0], target.number + 1), span[1] + 1)
        if commit := next((seqno for seqno in later if seqno not in elections), 0):
            return commit
        if span[0] <= target.number + 1:
            break
    return 0


def _later_commits_error(actual: str, nodes: list[str]) -> UsageError:
    return UsageError(
        "the stopped members may have commits that this restore would discard; their data was not changed",
        where=", ".join(nodes),
        wanted="no commit after the archived logs",
        seen=actual,
        next="start the members again: swarmbook recover PARAMS; or discard the later commits: repeat the restore with "
        "--to latest, or with --snapshot latest for the backup alone",
    )
