"""Stream images from one engine to others."""

from __future__ import annotations

import contextlib
import queue
import threading
import time
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence

from swarmbook.base.catalog import recognise
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.translate import words
from swarmbook.docker.api import Engine

_CHUNK = 1 << 20
#: Characters of what an engine says is wrong.
_MOST_WORDS = 4000
#: Seconds that an engine may take with an image once all of it was sent, however much it says meanwhile.
_UNPACK_S = 600
#: A window of 32 KiB, and gzip's frame around it: every engine unpacks that by itself.
_GZIP = 16 + zlib.MAX_WBITS


@contextlib.contextmanager
def archive_of(source: Engine, names: Sequence[str]) -> Iterator[Iterator[bytes]]:
    """Read images out of an engine.

    Args:
        source: The engine that has them.
        names: Tags.

    Yields:
        One archive for all of them, piece by piece: layers that they share come once.
    """
    api = source.client.api
    with source.asked("docker save " + " ".join(names)):
        response = api._get(api._url("/images/get"), params={"names": list(names)}, stream=True)
        with contextlib.closing(response):
            api._raise_for_status(response)
            yield response.iter_content(_CHUNK)


def send_images(source: Engine, names: Sequence[str], targets: Mapping[str, Engine], *, packed: bool = False) -> None:
    """Send images from one engine to many, reading them once.

    Args:
        source: The engine that has them.
        names: Tags.
        targets: Engines by node.
        packed: Compress them on the way: a third of the bytes, for a second of a core per 80 MB.

    Raises:
        WorldError: An engine refused them (``disk-full``, ``image-not-taken``); names all that did.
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
            for event in targets[name].client.api.load_image(sending()):
                if "error" in event:
                    failures[name] = str(event["error"])[:_MOST_WORDS]
                if sent and time.monotonic() - sent[0] > _UNPACK_S:
                    raise TimeoutError(
                        f"the engine received the image, but did not finish loading it within {_UNPACK_S} s"
                    )
        except Exception as error:  # whatever it was, the reader must not be left waiting at a full queue
            failures[name] = words(error)
        for _ in chunks:  # an iterator that has met its end stays at its end
            pass

    threads = [threading.Thread(target=load, args=(name,), daemon=True) for name in targets]
    for thread in threads:
        thread.start()
    try:
        with archive_of(source, names) as chunks:
            for chunk in _packed(chunks) if packed else chunks:
                for waiting in queues.values():
                    waiting.put(chunk)
    finally:
        for waiting in queues.values():
            waiting.put(None)
        for thread in threads:
            thread.join()
    if failures:
        seen = "\n".join(f"{name}: {text}" for name, text in sorted(failures.items()))
        raise WorldError(
            "a Docker Engine failed to load an image",
            where=", ".join(sorted(failures)),
            seen=seen,
            next=f"check the free disk space: swarmbook ssh {min(failures)} df -h /var/lib/docker",
            code=recognise(seen) or Code.IMAGE_NOT_TAKEN,
        )


def _packed(chunks: Iterable[bytes]) -> Iterator[bytes]:
    packer = zlib.compressobj(1, wbits=_GZIP)
    for chunk in chunks:
        if piece := packer.compress(chunk):
            yield piece
    yield packer.flush()
