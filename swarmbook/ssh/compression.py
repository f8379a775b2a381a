"""Compress data streams that pass through SSH.

Data is compressed only in transit. It is stored uncompressed, so that the repository can deduplicate it.
"""

from collections.abc import Callable, Iterable, Iterator

import zstandard

from swarmbook.base.errors import SwarmbookError
from swarmbook.ssh.channel import Sink
from swarmbook.ssh.commands import sh

#: The commands with which a node compresses and decompresses. Level 1 is fast enough not to slow the transfer down.
COMPRESS = sh("zstd -1 --quiet --stdout")
DECOMPRESS = sh("zstd --decompress --quiet --stdout")
#: The maximum size of a decompressed chunk. It bounds memory use, whatever the compression ratio of a node's output.
_CHUNK_BYTES = 1 << 20


def compress(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Compress chunks for a node to decompress with :data:`DECOMPRESS`."""
    compressor = zstandard.ZstdCompressor(level=1, write_checksum=True).compressobj()
    for chunk in chunks:
        yield compressor.compress(chunk)
    yield compressor.flush()


class _SinkFile:
    """Adapts a sink to the file interface."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink

    def write(self, chunk: bytes) -> int:
        self._sink(bytes(chunk))
        return len(chunk)


def decompressing_sink(sink: Sink, garbled: Callable[[str], SwarmbookError]) -> Sink:
    """Return a sink that decompresses a node's :data:`COMPRESS` output into ``sink``.

    The caller must detect truncation from the data. If the input is corrupt, ``garbled`` is called with a message and
    returns the error to raise.
    """
    decompressor = zstandard.ZstdDecompressor().stream_writer(_SinkFile(sink), write_size=_CHUNK_BYTES)

    def write(chunk: bytes) -> None:
        try:
            decompressor.write(chunk)
        except zstandard.ZstdError as error:
            raise garbled(f"decompression failed: {error}") from None

    return write
