"""Compress data streams that pass through SSH.

Data is compressed only in transit. It is stored uncompressed, so that the repository can deduplicate it.
"""

from collections.abc import Callable, Iterable, Iterator
from compression import zstd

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
    options: dict[int, int] = {
        zstd.CompressionParameter.compression_level: 1,
        zstd.CompressionParameter.checksum_flag: 1,
    }
    compressor = zstd.ZstdCompressor(options=options)
    for chunk in chunks:
        yield compressor.compress(chunk)
    yield compressor.flush()


def decompressing_sink(sink: Sink, garbled: Callable[[str], SwarmbookError]) -> Sink:
    """Return a sink that decompresses a node's :data:`COMPRESS` output into ``sink``.

    The caller must detect truncation from the data. If the input is corrupt, ``garbled`` is called with a message and
    returns the error to raise.
    """
    decompressor = zstd.ZstdDecompressor()

    def write(chunk: bytes) -> None:
        nonlocal decompressor
        while chunk or not decompressor.needs_input:
            try:
                data = decompressor.decompress(chunk, _CHUNK_BYTES)
            except zstd.ZstdError as error:
                raise garbled(f"decompression failed: {error}") from None
            chunk = b""
            if decompressor.eof:  # a decompressor reads only one frame
                chunk = decompressor.unused_data
                decompressor = zstd.ZstdDecompressor()
            if data:
                sink(data)

    return write
