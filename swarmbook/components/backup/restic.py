"""Adapter for restic on the control host.

The password is passed through a pipe, so it never appears in a command line, an environment variable or a new file.
Failures are classified by exit code, or by the error message for versions before 0.17.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import re
import select
import shlex
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import IO, Any, TypeVar
from urllib.parse import quote

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.secrets import Secret, mask
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import wait_for
from swarmbook.components.backup.retries import limit_retries
from swarmbook.model import archive
from swarmbook.model.archive import Segment, read_segments
from swarmbook.model.snapshots import (
    BACKUP_TAG,
    LEGACY_BACKUP_TAG,
    Snapshot,
    read_snapshots,
    snapshots_with_tag,
    tags_of,
)

T = TypeVar("T")

#: The name of the single file in a backup's snapshot, and in an archive segment's snapshot.
BACKUP_FILE = "galera.mbstream"
SEGMENT_FILE = "binlogs.tar"
#: The tag of the snapshot with which a scheduler records a successful test restore.
TEST_RESTORE_TAG = "swarmbook-tested"
#: An additional tag of that snapshot, if the test has replayed the archive and compared rows with the cluster's.
PROOF_TAG = "swarmbook-proven"
#: The tag of the snapshot with which a scheduler records a failed test restore.
FAILED_TEST_TAG = "swarmbook-test-failed"
SNAPSHOT_TAGS = (BACKUP_TAG, LEGACY_BACKUP_TAG, archive.SEGMENT_TAG, TEST_RESTORE_TAG, FAILED_TEST_TAG)
#: Environment variables that would override the configured repository or password.
_IGNORED_VARIABLES = (
    "RESTIC_PASSWORD",
    "RESTIC_PASSWORD_COMMAND",
    "RESTIC_PASSWORD_FILE",
    "RESTIC_REPOSITORY",
    "RESTIC_REPOSITORY_FILE",
)
#: restic failed, was interrupted or was killed. Only its messages give the cause.
_UNSPECIFIC_EXIT_CODES = (1, 128 + signal.SIGINT, -signal.SIGKILL)
_LOCKED_CODE_AND_PATTERN = (11, r"already locked")
#: Each entry: exit code (0.17 and later), message pattern, error code, description, next action.
_KNOWN_FAILURES = (
    (
        12,
        r"wrong password|no key found",
        Code.REPOSITORY_PASSWORD,
        "the repository password is wrong",
        "supply the password that the repository was created with: backup_password: file:PATH",
    ),
    (
        *_LOCKED_CODE_AND_PATTERN,
        Code.REPOSITORY_LOCKED,
        "the repository is locked by a restic process that is still running or was killed",
        "wait for that process; if no restic process is using the repository: restic -r REPOSITORY unlock --remove-all",
    ),
    (
        None,
        r"unable to open config file:.*(\(40[13]\)|40[13] [UF]|signature|Access Denied|[Aa]ccess [Kk]ey)",
        Code.REPOSITORY_FAILED,
        "the repository's server refused the login",
        "set RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    ),
    (
        None,
        r"x509: ",
        Code.REPOSITORY_FAILED,
        "the certificate of the repository's server is not trusted",
        "check the certificate's name and expiry; for a private CA, set backup_ca_file: PATH",
    ),
    (
        None,
        r"no space left|quota exceeded|[Ii]nsufficient [Ss]torage|Save\(.*\((500|507)\)",
        Code.REPOSITORY_FAILED,
        "the repository cannot store data; its disk may be full",
        "free or add space on the repository's storage, and repeat the command",
    ),
    (
        10,
        r"no such file or directory|does not exist|specified key does not exist|404 Not Found|unable to open config file|NoSuchBucket",
        Code.REPOSITORY_NOT_THERE,
        "the repository was not found",
        "correct backup_repository, or mount or start the repository's storage",
    ),
)
#: Matches only explicit "not found" messages, and not a 404 that is part of an ID, for example.
_MISSING_REPOSITORY_PATTERN = re.compile(
    r"unable to open config file:.*(no such file or directory|does not exist|\b404 Not Found)|repository does not exist",
    re.S,
)
#: Matches the messages about stored data that is wrong or missing.
_DAMAGE_PATTERN = re.compile(
    r"verification failed|hash|\binvalid\b|damaged|not found|does not exist|no such file|no matching ID|too short", re.I
)
#: Matches the messages about storage that cannot be reached or read, whatever else they contain.
_UNREACHABLE_PATTERN = re.compile(
    r"unable to open config file|dial tcp|connection re(set|fused)|permission denied|x509: "
)
#: Matches the warnings with which restic leaves snapshots out of a listing, although it exits with 0.
_OMITTED_SNAPSHOTS_PATTERN = re.compile(r'^.*(?:Ignoring "|could not load snapshot).*$', re.M)
#: The commands that change the repository.
_CHANGING_COMMANDS = ("init", "backup", "forget", "prune", "unlock")
#: A check reads a random part of the stored data, by default of this size.
CHECKED_MB = 100
#: A frame of a Go stack trace, which restic 0.14 prints after some errors.
_GO_STACK_FRAME = re.compile(r"^\S+\n\t\S+\.(go|s):[0-9]+\n", re.M)
#: The number of bytes to read from restic at a time.
_CHUNK_BYTES = 1 << 20
#: Seconds to wait for restic to clean up before killing it.
_STOP_GRACE_S = 10
_MAX_OUTPUT_CHARS = 2000
_IDS_PER_COMMAND = 1000
#: A watchdog script that prevents truncated snapshots. restic saves whatever it has read when its input closes, which
#: also happens when swarmbook is killed. The script therefore holds restic's input open too, and stops restic if
#: swarmbook dies.
_ORPHAN_GUARD = 'read -r _; kill -INT "$1" && sleep 5 && kill -KILL "$1"'


@dataclass(frozen=True)
class Contents:
    """swarmbook's backups and archive segments in a repository, oldest first, including incomplete backups."""

    snapshots: list[Snapshot] = field(default_factory=list)
    segments: list[Segment] = field(default_factory=list)
    #: The times of the schedulers' successful test restores.
    test_restore_times: list[datetime] = field(default_factory=list)
    #: The times of their failed test restores.
    failed_test_times: list[datetime] = field(default_factory=list)
    #: The times of the successful test restores that have compared rows with the cluster's.
    proof_times: list[datetime] = field(default_factory=list)
    #: restic's warning if it could not read some snapshots. The lists are then incomplete.
    damage: str = ""

    def until(self, now: datetime) -> Contents:
        """Omit future-dated entries, which would otherwise be mistaken for the latest entries."""
        return Contents(
            [each for each in self.snapshots if each.time <= now],
            [each for each in self.segments if each.time <= now],
            [each for each in self.test_restore_times if each <= now],
            [each for each in self.failed_test_times if each <= now],
            [each for each in self.proof_times if each <= now],
            self.damage,
        )


def read_contents(rows: Any) -> Contents:
    """Parse the output of ``restic snapshots --json``."""
    return Contents(
        read_snapshots(rows),
        read_segments(rows),
        sorted(time for _, time, _ in snapshots_with_tag(rows, TEST_RESTORE_TAG)),
        sorted(time for _, time, _ in snapshots_with_tag(rows, FAILED_TEST_TAG)),
        sorted(time for _, time, _ in snapshots_with_tag(rows, PROOF_TAG)),
    )


def ids_to_forget(backups: Sequence[Snapshot], segments: Sequence[Segment]) -> list[str]:
    """List the snapshots to remove.

    Completion markers come first, so that an interrupted removal leaves no marker without its backup.
    """
    ids = [
        *(each.marker for each in backups if each.marker),
        *(each.id for each in backups),
        *(each.id for each in segments),
    ]
    return list(dict.fromkeys(ids))


def damaged_repository_error(repository: str, damage: str, alternative: str = "") -> WorldError:
    """Build the error for an incomplete listing. ``alternative`` names what works without a repair."""
    repair = "correct the permissions of that file in snapshots/, restore it from a copy, or move it away"
    return WorldError(
        "the repository has a snapshot that cannot be read, so its latest backup is unknown",
        where=f"the repository {repository}",
        seen=damage,
        next="; or ".join(filter(None, [alternative, repair])),
        code=Code.SNAPSHOT_DAMAGED,
    )


class Restic:
    """A restic repository.

    Args:
        timeout_s: Timeout for one restic call, in seconds.
        lock_s: Seconds to wait for another restic process to release the repository.
        ca: The CA certificates of an HTTPS server, as PEM. They replace the public CAs.
        retry_s: Stop restic when a request still fails after this many seconds; 0 keeps restic's own limit.
    """

    #: Receives the text, the exit code and the duration of each command that changes the repository.
    on_change: Callable[[str, int, float], None] | None = None

    def __init__(
        self, repository: str, password: Secret, timeout_s: float, lock_s: float = 0, ca: str = "", retry_s: float = 0
    ) -> None:
        self.repository = repository
        self._password = password
        self._ca = ca
        self._timeout_s = timeout_s
        self._lock_s = lock_s
        self._retry_s = retry_s
        #: restic's warning if the last listing was incomplete.
        self._damage = ""

    # -- reading -------------------------------------------------------------------------------------------------

    def contents(self) -> Contents | None:
        """List swarmbook's snapshots and archive segments, or return None if the repository does not exist.

        Uses a single restic call, because each call spends half a second deriving the key from the password.

        Raises:
            WorldError: The repository is unreachable, the password is wrong, or the output cannot be parsed.
        """
        contents = self.snapshots(SNAPSHOT_TAGS, read_contents)
        return contents and replace(contents, damage=self._damage)

    def snapshots(self, tags: Sequence[str], parse: Callable[[Any], T]) -> T | None:
        """List the snapshots that have any of the tags, and convert them with ``parse``. See :meth:`contents`."""
        marks = [argument for mark in tags for argument in ("--tag", mark)]
        # Another process that removes snapshots causes the same warning as damage, so list again after a warning.
        for _ in range(2):
            code, out, stderr = self._call("snapshots", "--no-lock", "--json", *marks)
            omitted = _OMITTED_SNAPSHOTS_PATTERN.search(stderr)
            self._damage = mask(omitted[0][:_MAX_OUTPUT_CHARS]) if omitted else ""
            if not omitted:
                break
        if code == 10 or (code == 1 and _MISSING_REPOSITORY_PATTERN.search(stderr)):
            return None
        if code != 0:
            raise self._error("the repository cannot be opened", code, stderr)
        try:
            return parse(json.loads(out))
        except (ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError) as error:
            raise self._error("the repository's snapshot list cannot be parsed", 0, str(error)) from None

    # -- writing -------------------------------------------------------------------------------------------------

    def initialize(self) -> None:
        """Initialize the repository."""
        if ":" not in self.repository:
            with translate_errors("the repository directory cannot be created", where=self.repository):
                Path(self.repository).mkdir(mode=0o700, parents=True, exist_ok=True)
        code, _, stderr = self._call("init")
        # The failure is harmless if another cluster has created the repository in the meantime.
        if code != 0 and self.contents() is None:
            raise self._error("restic init failed", code, stderr)

    def forget(self, ids: Sequence[str]) -> None:
        """Remove snapshots, and the data that only they use."""
        if not ids:
            return
        # restic retries each refused deletion for a long time, so delete one snapshot first to test for permission.
        for batch in (ids[:1], *(ids[at : at + _IDS_PER_COMMAND] for at in range(1, len(ids), _IDS_PER_COMMAND))):
            self._call_checked("forget", *batch)
        self.prune()

    def prune(self) -> None:
        """Remove the data that no snapshot uses."""
        self._call_checked("prune")

    def clean_cache(self) -> None:
        """Delete this user's caches of all repositories that were not opened for two days."""
        self._call("cache", "--cleanup", "--max-age", "2")

    def check(self, *, lock: bool = True, read_mb: int = CHECKED_MB) -> str:
        """Check the repository's structure and a random ``read_mb`` of its data, and return the errors found."""
        command = ["check", "--with-cache", *([] if lock else ["--no-lock"])]

        def attempt_once() -> str:
            code, _, stderr = self._call(*command, f"--read-data-subset={read_mb}M")
            if "having size 0" in stderr:  # restic refuses the option if there is no data
                code, _, stderr = self._call(*command)
            if any(code == known for known, *_ in _KNOWN_FAILURES) or re.search(
                f"{_KNOWN_FAILURES[0][1]}|{_LOCKED_CODE_AND_PATTERN[1]}", stderr
            ):
                raise self._error("the repository could not be checked", code, stderr)
            return (stderr[-_MAX_OUTPUT_CHARS:] or f"exit code {code}") if code else ""

        return self.retry_while_locked(attempt_once)

    def retry_while_locked(self, work: Callable[[], T]) -> T:
        """Repeat work that fails because another restic process has locked the repository.

        Raises:
            WorldError: The repository stays locked for longer than ``lock_s``.
        """
        results: list[T] = []
        errors: list[WorldError] = []

        def attempt() -> tuple[bool, str]:
            try:
                if errors:
                    # Remove stale locks, then test with a cheap command whether the repository is still locked.
                    self._call("unlock")
                    code, _, stderr = self._call("cat", "config")
                    if code != 0:
                        raise self._error("the repository cannot be opened", code, stderr)
                results.append(work())
            except WorldError as error:
                if error.code is not Code.REPOSITORY_LOCKED:
                    raise
                errors[:] = [error]
            return bool(results), ""

        if not attempt()[0]:
            try:
                wait_for("the repository is unlocked", attempt, timeout_s=self._lock_s, first_s=1, slowest_s=10)
            except WaitTimeout:
                raise errors[0] from None
        return results[0]

    def save(self, cluster: str, tags: Sequence[str], file: str, produce: Callable[[Callable[[bytes], None]], T]) -> T:
        """Store a stream as a new snapshot. No snapshot is created unless ``produce`` returns.

        ``produce`` writes the stream through the function that it receives. It is called again if the repository was
        locked. ``file`` is the name of the snapshot's only file.
        """

        def attempt_once() -> T:
            with self.open_snapshot(cluster, tags, file) as intake:
                result = produce(intake.write)
                intake.commit(self._timeout_s)
            return result

        return self.retry_while_locked(attempt_once)

    @contextlib.contextmanager
    def open_snapshot(self, cluster: str, tags: Sequence[str], file: str) -> Iterator[BackupStream]:
        """Yield a stream that becomes a new snapshot once :meth:`BackupStream.commit` is called.

        Without that call, restic is stopped before it sees the end of its input, so it saves nothing.
        """
        arguments = ["backup", "--stdin", "--stdin-filename", file, "--host", cluster, "--json", "--quiet"]
        tag_options = [argument for tag in tags for argument in ("--tag", tag)]
        with (
            self._run([*arguments, *tag_options], stdin=subprocess.PIPE) as (process, out, err),
            _with_orphan_guard(process) as guard,
        ):
            backup_stream = BackupStream(
                process,
                guard,
                lambda: self._error("restic stopped accepting the backup data", process.poll() or 1, _read(err)),
            )
            yield backup_stream
            if backup_stream.committed:
                if process.returncode != 0:
                    raise self._error("restic failed to store the backup", process.returncode, _read(err))
                backup_stream.id = _snapshot_id(_read(out))

    def stream(self, name: str, file: str, stall_s: float | None = None) -> Iterator[bytes]:
        """Yield the contents of a file in the snapshot ``name``. This writes nothing, not even a lock.

        Raises:
            WorldError: The file cannot be read completely, or no data arrives for ``stall_s`` seconds.
        """
        dump = ["dump", "--no-lock", "--quiet", name, f"/{file}"]
        with self._run(dump, stdout=subprocess.PIPE) as (process, _, err):
            assert process.stdout is not None
            while chunk := self._read_chunk(process.stdout.fileno(), stall_s):
                yield chunk
            if (exit_code := self._wait(process, err)) != 0:
                raise self._stream_error(exit_code, _read(err))

    def back_up(self, template: Snapshot, produce: Callable[[Callable[[bytes], None]], Snapshot]) -> Snapshot:
        """Store a backup's stream, and then its completion marker.

        Args:
            template: The metadata that is known before the backup.
            produce: Writes the stream as in :meth:`save`, and returns the complete backup's metadata.
        """
        complete = self.save(template.cluster, tags_of(template), BACKUP_FILE, produce)
        tags = tags_of(complete)
        self.save(complete.cluster, tags, "complete.txt", lambda write: write("\n".join(tags).encode()))
        return complete

    # -- helpers -------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def _run(
        self, arguments: Sequence[str], stdin: int = subprocess.DEVNULL, stdout: int | None = None
    ) -> Iterator[tuple[subprocess.Popen[bytes], IO[bytes], IO[bytes]]]:
        with contextlib.ExitStack() as stack:
            with translate_errors("restic could not be started", where="here"):
                out, err = (stack.enter_context(tempfile.TemporaryFile()) for _ in range(2))
                trust = stack.enter_context(ca_options(self._ca))
                read, write = os.pipe()
                try:
                    os.write(write, self._password.reveal().encode() + b"\n")
                finally:
                    os.close(write)
                try:
                    process = subprocess.Popen(
                        ["restic", "--password-file", f"/dev/fd/{read}", *trust, *arguments],
                        stdin=stdin,
                        stdout=stdout or out,
                        stderr=err,
                        pass_fds=[read],
                        env=_environment(self.repository),
                    )
                except FileNotFoundError:
                    raise _not_installed_error() from None
                finally:
                    os.close(read)
            stack.callback(self._report_change, arguments, process, time.monotonic())
            stack.callback(_stop_process, process)
            _enlarge_pipe(process.stdin or process.stdout)
            # Pipe reads and writes have no timeout, so kill restic if the repository hangs.
            watchdog = threading.Timer(self._timeout_s + _STOP_GRACE_S, process.kill)
            stack.callback(watchdog.cancel)
            watchdog.daemon = True
            watchdog.start()
            if self._retry_s:
                stack.enter_context(limit_retries(process, err, retry_s=self._retry_s, grace_s=_STOP_GRACE_S))
            stack.enter_context(doing("here", f"restic {arguments[0]}"))
            yield process, out, err

    def _report_change(self, arguments: Sequence[str], process: subprocess.Popen[bytes], started: float) -> None:
        if self.on_change is not None and arguments[0] in _CHANGING_COMMANDS:
            text = shlex.join(["restic", "-r", self.repository, *arguments])
            self.on_change(text, process.returncode, time.monotonic() - started)

    def _read_chunk(self, pipe: int, stall_s: float | None) -> bytes:
        readable = select.poll()
        readable.register(pipe, select.POLLIN)
        if not readable.poll(stall_s and stall_s * 1000):
            raise WaitTimeout(
                f"the repository sent no data for {stall_s:g} s",
                where=self.repository,
                next="check that the repository is reachable, and repeat the command; if it is only slow, increase wait_timeout",
            )
        return os.read(pipe, _CHUNK_BYTES)

    def _wait(self, process: subprocess.Popen[bytes], err: IO[bytes]) -> int:
        try:
            return process.wait(self._timeout_s)
        except subprocess.TimeoutExpired:
            # restic retries an unreachable repository for up to 15 minutes, and prints the reason for each attempt.
            # Read the last reason with pread, which does not move the file offset that restic is still using.
            last = os.pread(err.fileno(), 1 << 20, 0).decode(errors="replace").strip().rpartition("\n")[2]
            raise WorldError(
                "restic timed out and was stopped",
                where=self.repository,
                wanted=f"a response within {self._timeout_s:g} s",
                seen=mask(last[-_MAX_OUTPUT_CHARS:]) or "no response",
                next="check that the repository is reachable; if restic needs more time, increase backup_timeout",
                code=Code.REPOSITORY_FAILED,
            ) from None

    def _call(self, *arguments: str) -> tuple[int, str, str]:
        with self._run(arguments) as (process, out, err):
            code = self._wait(process, err)
            return code, _read(out, -1), _read(err)

    def _call_checked(self, *arguments: str) -> None:
        def attempt_once() -> None:
            code, _, stderr = self._call(*arguments)
            # restic 0.14 exits with 0 although it could not delete a snapshot.
            if code != 0 or (arguments[0] == "forget" and "unable to remove" in stderr):
                raise self._error(f"restic {arguments[0]} failed", code, stderr)

        self.retry_while_locked(attempt_once)

    def _stream_error(self, exit_code: int, stderr: str) -> WorldError:
        # From a server, an early end of file can be a lost connection.
        is_truncated = "EOF" in stderr and ":" not in self.repository.partition("/")[0]
        is_damaged = (is_truncated or _DAMAGE_PATTERN.search(stderr)) and not _UNREACHABLE_PATTERN.search(stderr)
        code = Code.SNAPSHOT_DAMAGED if is_damaged else Code.REPOSITORY_FAILED
        return self._error("the snapshot cannot be read completely", exit_code, stderr, code)

    def _error(self, what: str, exit_code: int, stderr: str, code: Code = Code.REPOSITORY_FAILED) -> WorldError:
        stderr = _GO_STACK_FRAME.sub("", stderr)
        next_ = "see the restic output above; to check the repository: restic -r REPOSITORY check"
        for number, pattern, error_code, message, advice in _KNOWN_FAILURES:
            if exit_code == number or (
                exit_code in _UNSPECIFIC_EXIT_CODES and code is Code.REPOSITORY_FAILED and re.search(pattern, stderr)
            ):
                code = error_code
                what = message
                next_ = advice
                break
        return WorldError(
            f"{what}; it was not used" if code is Code.SNAPSHOT_DAMAGED else what,
            where=f"the repository {self.repository}",
            wanted="restic succeeds",
            seen=mask(stderr.strip()[-_MAX_OUTPUT_CHARS:]) or f"exit code {exit_code}",
            next=next_.replace("REPOSITORY", shell_quoted(self.repository)),
            code=code,
        )


class BackupStream:
    """The input of a running ``restic backup --stdin``.

    Args:
        guard: The process that keeps restic's input open.
        make_error: Builds the error to raise if restic exits early.
    """

    def __init__(
        self, process: subprocess.Popen[bytes], guard: subprocess.Popen[bytes], make_error: Callable[[], WorldError]
    ) -> None:
        self._process = process
        self._guard = guard
        self._error = make_error
        self.committed = False
        #: The snapshot's ID, once it is saved.
        self.id = ""

    def write(self, chunk: bytes) -> None:
        """Write the next chunk, or raise WorldError if restic has exited."""
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(chunk)
        except OSError:
            self._process.wait(_STOP_GRACE_S)
            raise self._error() from None

    def commit(self, timeout_s: float) -> None:
        """End the stream, and wait until restic has saved the snapshot."""
        assert self._process.stdin is not None
        try:
            # A broken pipe means that restic has already failed. Its exit code gives the reason.
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.close()
            self._guard.kill()
            self._process.wait(timeout_s)
        except (OSError, subprocess.TimeoutExpired):
            raise self._error() from None
        self.committed = True


@contextlib.contextmanager
def ca_options(ca: str) -> Iterator[list[str]]:
    """Yield the options with which restic and curl trust these certificates, if any are given."""
    if not ca:
        yield []
        return
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(ca.encode())
        yield ["--cacert", file.name]


@contextlib.contextmanager
def _with_orphan_guard(process: subprocess.Popen[bytes]) -> Iterator[subprocess.Popen[bytes]]:
    """Run :data:`_ORPHAN_GUARD` for restic. The guard has its own session, to survive signals to the process group."""
    with translate_errors("restic could not be started", where="here"):
        guard = subprocess.Popen(
            ["/bin/sh", "-c", _ORPHAN_GUARD, "sh", str(process.pid)],
            stdin=subprocess.PIPE,
            stdout=process.stdin,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
    try:
        yield guard
    finally:
        _stop_process(process)
        guard.kill()
        guard.communicate()


def _enlarge_pipe(pipe: IO[bytes] | None) -> None:
    """Enlarge a pipe to hold a whole chunk if possible, so that its reader and writer can work in parallel."""
    if pipe is not None and hasattr(fcntl, "F_SETPIPE_SZ"):  # Only Linux can resize a pipe.
        with contextlib.suppress(OSError):
            fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _CHUNK_BYTES)


def _not_installed_error() -> WorldError:
    return WorldError(
        "restic is not installed on this computer",
        where="here",
        wanted="restic 0.14 or later",
        seen="command not found",
        next="sudo apt-get install restic",
        code=Code.RESTIC_NOT_HERE,
    )


def _stop_process(process: subprocess.Popen[bytes]) -> None:
    """Stop restic if it is still running.

    Call this before closing its standard input, which restic would treat as the end of the stream.
    """
    if process.poll() is None:
        process.send_signal(signal.SIGINT)  # SIGINT lets restic remove its repository lock before it exits.
        try:
            process.wait(_STOP_GRACE_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
    for stream in (process.stdin, process.stdout):
        if stream is not None:
            with contextlib.suppress(OSError):
                stream.close()


def _environment(repository: str) -> dict[str, str]:
    """Return restic's environment: the caller's credentials for the storage, and the repository."""
    variables = {name: value for name, value in os.environ.items() if name not in _IGNORED_VARIABLES}
    # restic ignores these two variables before version 0.16.1, but accepts the login in the URL.
    if repository.startswith("rest:") and (user := variables.get("RESTIC_REST_USERNAME")):
        password = Secret("RESTIC_REST_PASSWORD", variables.get("RESTIC_REST_PASSWORD", "")).reveal()
        repository = repository.replace("://", f"://{quote(user, safe='')}:{quote(password, safe='')}@", 1)
    return {**variables, "RESTIC_REPOSITORY": repository, "RESTIC_PROGRESS_FPS": "0.01", "LC_ALL": "C"}


def _read(file: IO[bytes], limit: int = 1 << 20) -> str:
    file.seek(0)
    return file.read(limit).decode(errors="replace")


def _snapshot_id(output: str) -> str:
    for line in reversed(output.splitlines()):
        with contextlib.suppress(ValueError):
            row: Any = json.loads(line)
            if isinstance(row, dict) and re.fullmatch("[0-9a-f]{8,64}", str(row.get("snapshot_id", ""))):
                return str(row["snapshot_id"])
    return ""
