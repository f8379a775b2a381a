"""Read the repository on a member's node from the control host, which then needs no restic."""

import contextlib
import queue
import threading
from collections.abc import Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.backup.node_storage import NODE_REPOSITORY
from swarmbook.components.backup.restic import SEGMENT_FILE, Restic
from swarmbook.components.backup.services import repository_folder
from swarmbook.components.images.delivery import member_image_on
from swarmbook.ssh.channel import CommandStreams, Output, Sink
from swarmbook.ssh.commands import sh
from swarmbook.ssh.compression import COMPRESS, decompressing_sink

#: The name of the nodes' repository password among the cluster's secrets. It differs from ``backup_password``, so that
#: a node cannot read the backups that the control host stores elsewhere.
NODE_PASSWORD = "node-backup-password"  # noqa: S105  # not a password
#: A node is not trusted, so its list of snapshots has a size limit.
_MAX_LISTING_BYTES = 64 << 20
#: A restore reads the newest segments to find its target, and again to replay them. This much of them stays in memory.
_MAX_KEPT_BYTES = 64 << 20
#: restic's exit code for a missing repository.
_NO_REPOSITORY = 10
#: The container has no log, because the log would store the backup unencrypted.
_RESTIC_SCRIPT = """[ -e @{config} ] || exit @{missing}
docker run --rm --interactive --pull never --network none --log-driver none --cap-drop ALL --read-only --tmpfs /tmp \
--user mysql --no-healthcheck --env TMPDIR=/tmp --volume @{volume} --entrypoint bash @{image} -o pipefail -c @{inner}"""


class NodeRepository(Restic):
    """A node's repository, for reading only. restic runs in a container, which needs neither the swarm nor a member."""

    def __init__(self, book: Book, node: str, password: Secret) -> None:
        self._folder = repository_folder(book.params)
        super().__init__(f"{node}:{self._folder}", password, book.params.backup_timeout)
        self._host = book.fleet[node]
        self._book = book
        self._segments: dict[str, bytes] = {}

    @cached_property
    def _image(self) -> str:
        return member_image_on(self._book, self._host.name)

    def stream(self, name: str, file: str, stall_s: float | None = None) -> Iterator[bytes]:
        if name in self._segments:
            yield self._segments[name]
            return
        room = _MAX_KEPT_BYTES - sum(map(len, self._segments.values())) if file == SEGMENT_FILE else 0
        kept = []
        with contextlib.closing(self._dump(name, file)) as chunks:
            for chunk in chunks:
                room -= len(chunk)
                if room > 0:
                    kept.append(chunk)
                yield chunk
        if room > 0:
            self._segments[name] = b"".join(kept)

    def _dump(self, name: str, file: str) -> Generator[bytes]:
        chunks: queue.Queue[bytes] = queue.Queue(maxsize=16)
        abandoned = threading.Event()

        def put(chunk: bytes) -> None:
            if abandoned.is_set():
                raise self._error("the snapshot was not read completely", 1, "")
            chunks.put(chunk)

        def dump() -> Output:
            try:
                return self._run_on_node(["dump", "--no-lock", "--quiet", name, f"/{file}"], put)
            finally:
                chunks.shutdown()

        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(dump)
            try:
                with contextlib.suppress(queue.ShutDown):
                    while True:
                        yield chunks.get()
            finally:
                abandoned.set()
                with contextlib.suppress(queue.Empty, queue.ShutDown):
                    chunks.get_nowait()  # unblocks `put`
        if not (output := result.result()).ok:
            raise self._stream_error(output.exit, output.stderr)

    def _call(self, *arguments: str) -> tuple[int, str, str]:
        listing = bytearray()

        def collect(chunk: bytes) -> None:
            listing.extend(chunk)
            if len(listing) > _MAX_LISTING_BYTES:
                raise self._error("the repository's snapshot list is too long", 1, "")

        output = self._run_on_node(arguments, collect)
        return output.exit, listing.decode(errors="replace"), output.stderr

    def _run_on_node(self, arguments: Sequence[str], sink: Sink) -> Output:
        restic = ["restic", "--no-cache", "--repo", NODE_REPOSITORY, "--password-file", "/dev/stdin", *arguments]
        command = sh(
            _RESTIC_SCRIPT,
            config=f"{self._folder}/config",
            missing=_NO_REPOSITORY,
            volume=f"{self._folder}:{NODE_REPOSITORY}:ro",
            image=self._image,
            inner=sh("@{restic} | @!{pack}", restic=restic, pack=COMPRESS),
        )
        flow = CommandStreams(
            sent=[self._password.reveal().encode() + b"\n"],
            sink=decompressing_sink(sink, lambda message: self._error("the node sent invalid data", 1, message)),
        )
        return self._host.read(command, flow, timeout_s=self._timeout_s)

    def _error(self, what: str, exit_code: int, stderr: str, code: Code = Code.REPOSITORY_FAILED) -> WorldError:
        error = super()._error(what, exit_code, stderr, code)
        advice = "to use another copy, repeat the restore with --from NODE or --from backup_repository"
        return WorldError(error.what, where=error.where, seen=error.seen, next=advice, code=error.code)
