"""The adapter for restic on the control host.

The password comes by a pipe that restic reads, so it stands on no command line, in no environment and in no file of
ours that was not there before. How restic fails is known by its exit code, and in versions before 0.17 by its words.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import re
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import IO, Any, TypeVar
from urllib.parse import quote

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.secrets import Secret, mask
from swarmbook.base.text import typed
from swarmbook.base.translate import border
from swarmbook.base.wait import wait_for
from swarmbook.model import archive
from swarmbook.model.archive import Segment, read_pieces
from swarmbook.model.snapshots import MARK, OLD_MARK, Snapshot, read_snapshots, tags_of

T = TypeVar("T")

#: The only file of a backup, and of an archive segment.
FILE, LOGS = "galera.mbstream", "binlogs.tar"
#: What would lead restic elsewhere than the parameters say.
_NOT_OURS = (
    "RESTIC_PASSWORD", "RESTIC_PASSWORD_COMMAND", "RESTIC_PASSWORD_FILE", "RESTIC_REPOSITORY", "RESTIC_REPOSITORY_FILE"
)  # fmt: skip
_LOCKED = (11, r"already locked")
#: Exit code (from 0.17 on), words, code of ours, what that is, what to do.
_FAILURES = (
    (12, r"wrong password|no key found", Code.REPOSITORY_PASSWORD, "the repository password is wrong",
     "supply the password that the repository was created with: backup_password: file:PATH"),
    (*_LOCKED, Code.REPOSITORY_LOCKED,
     "the repository is locked by a restic process that is still running or was killed",
     "wait for that process; if no restic process is using the repository: restic -r REPOSITORY unlock --remove-all"),
    (None, r"unable to open config file:.*(\(40[13]\)|40[13] [UF]|signature|Access Denied|[Aa]ccess [Kk]ey)", Code.REPOSITORY_FAILED,
     "the repository's server refused the login",
     "set RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
    (None, r"no space left|quota exceeded|[Ii]nsufficient [Ss]torage|Save\(.*\((500|507)\)", Code.REPOSITORY_FAILED,
     "the repository cannot store data; its disk may be full",
     "free or add space on the repository's storage, and repeat the command"),
    (10, r"no such file or directory|does not exist|specified key does not exist|404 Not Found|unable to open config file|NoSuchBucket",
     Code.REPOSITORY_NOT_THERE, "the repository was not found",
     "correct backup_repository, or mount or start the repository's storage"),
)  # fmt: skip
#: Nothing but the word that the file is not there: a number in an id, say, is no such word.
_NO_CONFIG = re.compile(
    r"unable to open config file:.*(no such file or directory|does not exist|\b404 Not Found)|repository does not exist",
    re.S,
)
#: A frame of a Go stack trace, which restic 0.14 prints after some errors.
_STACK = re.compile(r"^\S+\n\t\S+\.(go|s):[0-9]+\n", re.M)
#: Bytes that are read at once.
_PIECE = 1 << 20
#: Seconds in which restic may clean up before it is killed.
_GRACE_S = 10
_SAID = 2000
#: Snapshot IDs per command line.
_BATCH = 1000
#: restic saves whatever it has read when its input closes, which also happens when swarmbook is killed. This script
#: holds the input open too. Its own input closes only when swarmbook dies, and it then stops restic before it lets go.
_GUARD = 'read -r _; kill -INT "$1" && sleep 5 && kill -KILL "$1"'


@dataclass(frozen=True)
class Contents:
    """What is ours in a repository, the oldest first; what is not complete, too.

    Args:
        snapshots: Of databases.
        pieces: Of the archive of binary logs.
    """

    snapshots: list[Snapshot] = field(default_factory=list)
    pieces: list[Segment] = field(default_factory=list)

    def until(self, now: datetime) -> Contents:
        """Leave out entries that are dated in the future, which would otherwise count as the latest until then."""
        return Contents(
            [one for one in self.snapshots if one.time <= now], [one for one in self.pieces if one.time <= now]
        )


class Restic:
    """One repository.

    Args:
        repository: As restic names it.
        password: Its password.
        timeout_s: Seconds that one call may take.
        lock_s: Seconds to wait for another restic process to release the repository.
    """

    def __init__(self, repository: str, password: Secret, timeout_s: float, lock_s: float = 0) -> None:
        self.repository = repository
        self._password = password
        self._timeout_s, self._lock_s = timeout_s, lock_s

    # -- what is there -------------------------------------------------------------------------------------------

    def contents(self) -> Contents | None:
        """List swarmbook's snapshots and archive segments, or return None if the repository does not exist.

        Uses a single restic call, because each call spends half a second on the password.

        Raises:
            WorldError: Its place cannot be reached, the password is another one's, or its list is not understood.
        """
        marks = [word for mark in (MARK, OLD_MARK, archive.MARK) for word in ("--tag", mark)]
        code, out, said = self._call("snapshots", "--no-lock", "--json", *marks)
        if code == 10 or (code == 1 and _NO_CONFIG.search(said)):
            return None
        if code != 0:
            raise self._failed("the repository cannot be opened", code, said)
        try:
            rows = json.loads(out)
            return Contents(read_snapshots(rows), read_pieces(rows))
        except (ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError) as error:
            raise self._failed("the repository's snapshot list cannot be parsed", 0, str(error)) from None

    # -- what is done --------------------------------------------------------------------------------------------

    def make(self) -> None:
        """Make the repository."""
        if ":" not in self.repository:
            with border("the repository directory cannot be created", where=self.repository):
                Path(self.repository).mkdir(mode=0o700, parents=True, exist_ok=True)
        code, _, said = self._call("init")
        # Another cluster may have created it in the meantime.
        if code != 0 and self.contents() is None:
            raise self._failed("restic init failed", code, said)

    def forget(self, ids: Sequence[str]) -> None:
        """Remove snapshots, and the data that only they use."""
        if not ids:
            return
        # restic retries each refused deletion for a long time, so a single snapshot shows first whether deleting is
        # allowed.
        for batch in (ids[:1], *(ids[at : at + _BATCH] for at in range(1, len(ids), _BATCH))):
            self._done("forget", *batch)
        self._done("prune")

    def check(self) -> str:
        """Run restic's check of the repository, and return the errors that it found."""

        def once() -> str:
            code, _, said = self._call("check", "--with-cache")
            if any(code == known for known, *_ in _FAILURES) or re.search(f"{_FAILURES[0][1]}|{_LOCKED[1]}", said):
                raise self._failed("the repository could not be checked", code, said)
            return (said[-_SAID:] or f"exit code {code}") if code else ""

        return self.retrying(once)

    def retrying(self, work: Callable[[], T]) -> T:
        """Repeat work that fails because another restic process has locked the repository.

        Raises:
            WorldError: The repository stays locked for longer than ``lock_s``.
        """
        results: list[T] = []
        errors: list[WorldError] = []

        def attempt() -> tuple[bool, str]:
            try:
                if errors:
                    # Removes the locks of processes that no longer exist. Then a cheap command shows whether to try
                    # again.
                    self._call("unlock")
                    code, _, said = self._call("cat", "config")
                    if code != 0:
                        raise self._failed("the repository cannot be opened", code, said)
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

        Args:
            cluster: The cluster's name.
            tags: The snapshot's tags.
            file: The name of its only file.
            produce: Writes the stream by the function that it is given. It is called again if the repository was
                locked.
        """

        def once() -> T:
            with self.intake(cluster, tags, file) as intake:
                result = produce(intake.write)
                intake.commit(self._timeout_s)
            return result

        return self.retrying(once)

    @contextlib.contextmanager
    def intake(self, cluster: str, tags: Sequence[str], file: str) -> Iterator[BackupStream]:
        """Take in a stream as a new snapshot.

        It becomes one by :meth:`Intake.commit` alone: left without that, by an error, restic is ended before it sees
        the end of the stream, and there is no snapshot.

        Args:
            cluster: Whose it is.
            tags: The snapshot's tags.
            file: The name of its one file.
        """
        words = ["backup", "--stdin", "--stdin-filename", file, "--host", cluster, "--json", "--quiet"]
        tagged = [word for tag in tags for word in ("--tag", tag)]
        with self._started([*words, *tagged], stdin=subprocess.PIPE) as (process, out, err), _guarded(process) as guard:
            taking = BackupStream(
                process, guard,
                lambda: self._failed("restic stopped accepting the backup data", process.poll() or 1, _read(err)),
            )  # fmt: skip
            yield taking
            if taking.committed:
                if process.returncode != 0:
                    raise self._failed("restic failed to store the backup", process.returncode, _read(err))
                taking.id = _snapshot_id(_read(out))

    def stream(self, name: str, file: str) -> Iterator[bytes]:
        """Give the content of a snapshot's file, in pieces.

        Args:
            name: The snapshot's id.
            file: The file's name.

        Raises:
            WorldError: It is not whole.
        """

        def chunks() -> Iterator[bytes]:
            with self._started(["dump", "--quiet", name, f"/{file}"], stdout=subprocess.PIPE) as (process, _, err):
                assert process.stdout is not None
                while piece := process.stdout.read(_PIECE):
                    yield piece
                if (code := self._ended(process, err)) != 0:
                    raise self._failed(
                        "the snapshot cannot be read completely", code, _read(err), Code.SNAPSHOT_DAMAGED
                    )

        # restic takes its lock before it writes anything. Without --quiet, 0.18 reports a lock on standard output.
        first, rest = self.retrying(lambda: (next(begun := chunks(), b""), begun))
        yield first
        yield from rest

    def back_up(self, about: Snapshot, produce: Callable[[Callable[[bytes], None]], Snapshot]) -> Snapshot:
        """Store a backup's stream, and then its completion marker.

        Args:
            about: What is known before the backup.
            produce: Writes the stream as in :meth:`save`, and returns the complete backup's description.
        """
        done = self.save(about.cluster, tags_of(about), FILE, produce)
        tags = tags_of(done)
        self.save(done.cluster, tags, "complete.txt", lambda write: write("\n".join(tags).encode()))
        return done

    # -- within --------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def _started(
        self, words: Sequence[str], stdin: int = subprocess.DEVNULL, stdout: int | None = None
    ) -> Iterator[tuple[subprocess.Popen[bytes], IO[bytes], IO[bytes]]]:
        with contextlib.ExitStack() as stack:
            with border("restic could not be started", where="here"):
                out, err = (stack.enter_context(tempfile.TemporaryFile()) for _ in range(2))
                read, write = os.pipe()
                try:
                    os.write(write, self._password.reveal().encode() + b"\n")
                finally:
                    os.close(write)
                try:
                    process = subprocess.Popen(
                        ["restic", "--password-file", f"/dev/fd/{read}", *words],
                        stdin=stdin, stdout=stdout or out, stderr=err, pass_fds=[read], env=_environment(self.repository),
                    )  # fmt: skip
                except FileNotFoundError:
                    raise _not_here() from None
                finally:
                    os.close(read)
            stack.callback(_end, process)
            _widen(process.stdin or process.stdout)
            # Reading from it and writing to it wait without a limit: a place that hangs must not keep them for ever.
            watch = threading.Timer(self._timeout_s + _GRACE_S, process.kill)
            stack.callback(watch.cancel)
            watch.daemon = True
            watch.start()
            stack.enter_context(doing("here", f"restic {words[0]}"))
            yield process, out, err

    def _ended(self, process: subprocess.Popen[bytes], err: IO[bytes]) -> int:
        try:
            return process.wait(self._timeout_s)
        except subprocess.TimeoutExpired:
            # restic retries an unreachable repository for up to 15 minutes, and prints the reason for each attempt.
            # pread leaves the file's offset, which restic still uses, unchanged.
            last = os.pread(err.fileno(), 1 << 20, 0).decode(errors="replace").strip().rpartition("\n")[2]
            raise WorldError(
                "restic timed out and was stopped",
                where=self.repository,
                wanted=f"a response within {self._timeout_s:g} s",
                seen=mask(last[-_SAID:]) or "no response",
                next="check that the repository is reachable; if restic needs more time, increase backup_timeout",
                code=Code.REPOSITORY_FAILED,
            ) from None

    def _call(self, *words: str) -> tuple[int, str, str]:
        with self._started(words) as (process, out, err):
            code = self._ended(process, err)
            return code, _read(out, -1), _read(err)

    def _done(self, *words: str) -> None:
        def once() -> None:
            code, _, said = self._call(*words)
            # restic 0.14 exits with 0 although it could not delete a snapshot.
            if code != 0 or (words[0] == "forget" and "unable to remove" in said):
                raise self._failed(f"restic {words[0]} failed", code, said)

        self.retrying(once)

    def _failed(self, what: str, exit_code: int, said: str, code: Code = Code.REPOSITORY_FAILED) -> WorldError:
        said = _STACK.sub("", said)
        next_ = "see the restic output above; to check the repository: restic -r REPOSITORY check"
        for number, words, known, meant, then in _FAILURES:
            if exit_code == number or (
                exit_code == 1 and (code is Code.REPOSITORY_FAILED or number == _LOCKED[0]) and re.search(words, said)
            ):
                code, what, next_ = known, meant, then
                break
        return WorldError(
            f"{what}; it was not used" if code is Code.SNAPSHOT_DAMAGED else what,
            where=f"the repository {self.repository}",
            wanted="restic succeeds",
            seen=mask(said.strip()[-_SAID:]) or f"exit code {exit_code}",
            next=next_.replace("REPOSITORY", typed(self.repository)),
            code=code,
        )


class BackupStream:
    """A stream on its way into a repository.

    Args:
        process: restic.
        guard: The process that keeps restic's input open.
        failed: Makes the error where it has ended before the stream has.
    """

    def __init__(
        self, process: subprocess.Popen[bytes], guard: subprocess.Popen[bytes], failed: Callable[[], WorldError]
    ) -> None:
        self._process, self._guard, self._failed = process, guard, failed
        self.committed = False
        #: Of the snapshot, once it is there.
        self.id = ""

    def write(self, piece: bytes) -> None:
        """Take the next piece.

        Raises:
            WorldError: restic has ended.
        """
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(piece)
        except OSError:
            self._process.wait(_GRACE_S)
            raise self._failed() from None

    def commit(self, timeout_s: float) -> None:
        """Say that the stream was whole, and wait until the snapshot is there.

        Args:
            timeout_s: Seconds that it may take.
        """
        assert self._process.stdin is not None
        try:
            with contextlib.suppress(BrokenPipeError):  # restic has already failed, and its exit code tells why
                self._process.stdin.close()
            self._guard.kill()
            self._process.wait(timeout_s)
        except (OSError, subprocess.TimeoutExpired):
            raise self._failed() from None
        self.committed = True


@contextlib.contextmanager
def _guarded(process: subprocess.Popen[bytes]) -> Iterator[subprocess.Popen[bytes]]:
    """Run :data:`_GUARD` for a restic process, in its own session so that it survives a signal to the process group."""
    with border("restic could not be started", where="here"):
        guard = subprocess.Popen(
            ["/bin/sh", "-c", _GUARD, "sh", str(process.pid)],
            stdin=subprocess.PIPE, stdout=process.stdin, stderr=subprocess.DEVNULL, start_new_session=True,
        )  # fmt: skip
    try:
        yield guard
    finally:
        _end(process)
        guard.kill()
        guard.communicate()


def _widen(pipe: IO[bytes] | None) -> None:
    """Have a pipe hold a whole piece, where the system lets us: else restic and who is at the other end take turns."""
    if pipe is not None and hasattr(fcntl, "F_SETPIPE_SZ"):  # Linux has it
        with contextlib.suppress(OSError):
            fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _PIECE)


def _not_here() -> WorldError:
    return WorldError(
        "restic is not installed on this computer",
        where="here",
        wanted="restic 0.14 or later",
        seen="command not found",
        next="sudo apt-get install restic",
        code=Code.RESTIC_NOT_HERE,
    )


def _end(process: subprocess.Popen[bytes]) -> None:
    """Stop restic if it is still running.

    Call this before closing its standard input, which restic would treat as the end of the stream.
    """
    if process.poll() is None:
        process.send_signal(signal.SIGINT)  # it takes its lock away
        try:
            process.wait(_GRACE_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
    for stream in (process.stdin, process.stdout):
        if stream is not None:
            with contextlib.suppress(OSError):
                stream.close()


def _environment(repository: str) -> dict[str, str]:
    """Return restic's environment: the caller's credentials for the storage, and the repository."""
    kept = {name: value for name, value in os.environ.items() if name not in _NOT_OURS}
    # restic ignores these two variables before version 0.16.1, but accepts the login in the URL.
    if repository.startswith("rest:") and (user := kept.get("RESTIC_REST_USERNAME")):
        password = Secret("RESTIC_REST_PASSWORD", kept.get("RESTIC_REST_PASSWORD", "")).reveal()
        repository = repository.replace("://", f"://{quote(user, safe='')}:{quote(password, safe='')}@", 1)
    return {**kept, "RESTIC_REPOSITORY": repository, "RESTIC_PROGRESS_FPS": "0.01", "LC_ALL": "C"}


def _read(file: IO[bytes], most: int = 1 << 20) -> str:
    file.seek(0)
    return file.read(most).decode(errors="replace")


def _snapshot_id(said: str) -> str:
    for line in reversed(said.splitlines()):
        with contextlib.suppress(ValueError):
            row: Any = json.loads(line)
            if isinstance(row, dict) and re.fullmatch("[0-9a-f]{8,64}", str(row.get("snapshot_id", ""))):
                return str(row["snapshot_id"])
    return ""
