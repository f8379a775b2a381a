"""Run a test restore in a scheduler's own container."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from swarmbook.base.wait import wait_for
from swarmbook.components.backup.applier import RELAY_INDEX, RELAY_LOG, applier_options, apply_command, require_applied
from swarmbook.components.backup.mbstream import RAISE_FILE_LIMIT, Reader, prepare_command, required_space
from swarmbook.components.backup.relay_log import RelayLog
from swarmbook.components.backup.sample_digests import Sample, sample_probe
from swarmbook.components.backup.server_options import RESTORED_SERVER_OPTIONS
from swarmbook.components.backup.table_checks import TableReport, table_report_probe
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, read_facts

T = TypeVar("T")

#: The fraction of the disk that must stay free. The DiskFilling alert fires when 10% is left.
_MIN_FREE_FRACTION = 0.15
_SERVER_OPTIONS = (*RESTORED_SERVER_OPTIONS, "--plugin-load-add=auth_ed25519")


class RestoreFailed(Exception):
    """The backup could not be restored and read."""


class NoRoom(RestoreFailed):
    """The disk is too full for a test restore, which says nothing about the backup."""


@dataclass(frozen=True)
class Replay:
    """The archived transactions to apply, and a member's digests after the last of them."""

    log: RelayLog
    sample: Sample


def restore_and_check(
    snapshot: Snapshot, stream: Iterable[bytes], settings: Sequence[str], timeout_s: int, replay: Replay | None = None
) -> TableReport:
    """Restore a backup into a temporary directory, replay the archive on it, and read every table.

    Args:
        settings: Lines for the server's option file.
        timeout_s: The limit for each stage.

    Raises:
        RestoreFailed: The disk is too full, a program failed, or a table is damaged or differs from the member's.
        InvalidBackupStream: The stream is damaged or truncated.
        SwarmbookError: The archive cannot be read or replayed.
    """
    with tempfile.TemporaryDirectory() as name:
        data = Path(name, "data")
        data.mkdir()
        _require_free_space(data, required_space(snapshot))
        _extract(stream, data, timeout_s)
        with _background_process(["sh", "-c", prepare_command(str(data))]) as prepare:
            if prepare.wait(timeout_s):
                raise RestoreFailed("the backup cannot be prepared")
        if replay is not None:
            _write_relay_log(replay.log, data.parent)
        with _server(data, settings, timeout_s) as login:
            if replay is not None:
                _apply(replay.log, login, timeout_s)
                restored = _ask(sample_probe(["mariadb", *login], replay.sample.seed, timeout_s), timeout_s)
                if differing := replay.sample.differing(restored):
                    raise RestoreFailed(f"these tables differ from the member's: {', '.join(differing)}"[:1000])
            return _read_tables(login, timeout_s)


def _require_free_space(folder: Path, size: int) -> None:
    disk = shutil.disk_usage(folder)
    if disk.free < (required := size + _MIN_FREE_FRACTION * disk.total):
        raise NoRoom(
            f"a test restore requires {required / 1e6:,.0f} MB free on Docker's disk, which has {disk.free / 1e6:,.0f} MB. "
            "Add space, or set backup_test_restores: false"
        )


def _extract(stream: Iterable[bytes], data: Path, timeout_s: int) -> None:
    reader = Reader()
    with _background_process(["mbstream", "-x", "-C", str(data)]) as process:
        assert process.stdin is not None
        for chunk in stream:
            _require_free_space(
                data, 0
            )  # Check again for each chunk, because the running member writes to the same disk.
            reader.feed(chunk)
            process.stdin.write(chunk)
        reader.end()
        process.stdin.close()
        if process.wait(timeout_s):
            raise RestoreFailed("the backup cannot be extracted")


def _write_relay_log(log: RelayLog, folder: Path) -> None:
    with (folder / RELAY_LOG).open("wb") as file:
        for chunk in log.chunks():
            _require_free_space(folder, 0)
            file.write(chunk)
    (folder / RELAY_INDEX).write_text(f"{folder / RELAY_LOG}\n", "utf-8")


def _apply(log: RelayLog, login: Sequence[str], timeout_s: int) -> None:
    if log.has_transactions:
        command = ["sh", "-c", apply_command(["mariadb", *login], log.end.gtid)]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout_s, check=False)
        if result.returncode:
            raise RestoreFailed(f"the archive cannot be replayed: {result.stderr.decode(errors='replace')[-300:]}")
        require_applied(result.stdout.decode(errors="replace"), log.end.gtid, "the scheduler")


def _ask(probe: Probe[T], timeout_s: int) -> T:
    output = subprocess.check_output(["sh", "-c", probe.command], stdin=subprocess.DEVNULL, timeout=timeout_s)
    return probe.read(read_facts(output.decode(errors="replace")))


def _read_tables(login: Sequence[str], timeout_s: int) -> TableReport:
    report = _ask(table_report_probe("", login), timeout_s)
    if report.problems or not report.tables:
        problems = "; ".join(f"{name}: {message}" for name, message in report.problems.items())
        raise RestoreFailed(problems[:1000] or "no table was read")
    return report


@contextlib.contextmanager
def _server(data: Path, settings: Sequence[str], timeout_s: int) -> Iterator[list[str]]:
    """Run a server on the data, and yield the client's options. The client logs in with the scheduler's Unix user."""
    config = data.with_name("my.cnf")
    login = [f"--socket={data.with_name('socket')}"]
    config.write_text("\n".join(["[mariadbd]", *settings, f"!include {data}/backup-my.cnf", ""]), "utf-8")
    files = [f"--defaults-file={config}", f"--datadir={data}", f"--tmpdir={data.parent}", *login]
    options = [*files, *_SERVER_OPTIONS, *applier_options(str(data.parent))]
    start = sh("@!{limit}; exec mariadbd @{options}", limit=RAISE_FILE_LIMIT, options=options)
    with _background_process(["sh", "-c", start]) as server:

        def responds() -> tuple[bool, str]:
            if server.poll() is not None:
                raise RestoreFailed("the server does not start on the restored data")
            query = subprocess.run(
                ["mariadb", *login, "-e", "DO 1"], capture_output=True, timeout=timeout_s, check=False
            )
            return not query.returncode, query.stderr.decode(errors="replace")

        wait_for("a server has started on the restored data", responds, timeout_s=timeout_s, first_s=0.5)
        yield login


@contextlib.contextmanager
def _background_process(command: Sequence[str]) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program until the context exits. If an error occurs, add the program's last output to the error."""
    with (
        tempfile.TemporaryFile() as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log) as process,
    ):
        try:
            yield process
        except NoRoom:
            raise
        except (RestoreFailed, BrokenPipeError) as error:
            log.seek(max(log.tell() - 600, 0))
            raise RestoreFailed(f"{error}; last output: {log.read().decode(errors='replace')}") from None
        finally:
            process.kill()
