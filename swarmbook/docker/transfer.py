"""Stream images from one engine to others."""

import contextlib
import queue
import threading
import time
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence

from swarmbook.base.catalog import code_for_message
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.external_errors import describe_error
from swarmbook.docker.api import Engine
from swarmbook.docker.types import event_error

_CHUNK_BYTES = 1 << 20
_MAX_MESSAGE_LENGTH = 4000
#: The timeout in seconds for loading an image after all of it was sent, even if the engine keeps reporting progress.
_LOAD_TIMEOUT_S = 600
#: The zlib setting for a 32 KiB window and a gzip header. Every Docker Engine decompresses gzip automatically.
_GZIP_WBITS = 16 + zlib.MAX_WBITS


@contextlib.contextmanager
def export_images(source: Engine, names: Sequence[str]) -> Iterator[Iterator[bytes]]:
    """Export images from an engine as one archive, and yield its chunks. A shared layer appears only once."""
    api = source.client.api
    with source.query("docker save " + " ".join(names)):
        response = api._get(api._url("/images/get"), params={"names": list(names)}, stream=True)
        with contextlib.closing(response):
            api._raise_for_status(response)
            yield response.iter_content(_CHUNK_BYTES)


def send_images(source: Engine, names: Sequence[str], targets: Mapping[str, Engine], *, packed: bool = False) -> None:
    """Send images from one engine to several other engines. The images are exported only once.

    Args:
        names: The images' tags.
        targets: The engines, by node.
        packed: Compress the stream. This cuts it to a third, and costs one CPU second per 80 MB.

    Raises:
        WorldError: An engine rejected the images (``disk-full``, ``image-not-taken``). The error names each such
            engine.
    """
    if not targets or not names:
        return
    queues: dict[str, queue.Queue[bytes | None]] = {name: queue.Queue(maxsize=8) for name in targets}
    failures: dict[str, str] = {}

    def load(name: str) -> None:
        chunks = iter(queues[name].get, None)
        sent: list[float] = []

        def sending() -> Iterator[bytes]:
            yield from chunks
            sent.append(time.monotonic())

        try:
            with targets[name].request(f"docker load   # {' '.join(names)}") as request:
                for event in targets[name].client.api.load_image(sending()):
                    if message := event_error(event):
                        failures[name] = request.error = message[:_MAX_MESSAGE_LENGTH]
                        request.exit = 1
                    if sent and time.monotonic() - sent[0] > _LOAD_TIMEOUT_S:
                        raise TimeoutError(
                            f"the engine received the image, but did not finish loading it within {_LOAD_TIMEOUT_S} s"
                        )
        except WorldError as error:
            failures[name] = error.seen or error.what
        except Exception as error:  # catch any error, so that the queue is drained and the sender cannot block
            failures[name] = describe_error(error)
        for _ in chunks:  # drain the queue; this does nothing if the iterator is exhausted
            pass

    threads = [threading.Thread(target=load, args=(name,), daemon=True) for name in targets]
    for thread in threads:
        thread.start()
    try:
        with export_images(source, names) as chunks:
            for chunk in _compress(chunks) if packed else chunks:
                for target_queue in queues.values():
                    target_queue.put(chunk)
    finally:
        for target_queue in queues.values():
            target_queue.put(None)
        for thread in threads:
            thread.join()
    if failures:
        details = "\n".join(f"{name}: {text}" for name, text in sorted(failures.items()))
        raise WorldError(
            "a Docker Engine failed to load an image",
            where=", ".join(sorted(failures)),
            seen=details,
            next=f"check the free disk space: swarmbook ssh {min(failures)} df -h /var/lib/docker",
            code=code_for_message(details) or Code.IMAGE_NOT_TAKEN,
        )


def _compress(chunks: Iterable[bytes]) -> Iterator[bytes]:
    compressor = zlib.compressobj(1, wbits=_GZIP_WBITS)
    for chunk in chunks:
        if compressed := compressor.compress(chunk):
            yield compressed
    yield compressor.flush()
