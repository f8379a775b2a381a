"""Compress data streams that pass through SSH.

Only on its way: what is kept is as it was, so that the repository finds again what it has.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import zstandard

from swarmbook.base.errors import SwarmbookError
from swarmbook.ssh.channel import Sink
from swarmbook.ssh.commands import sh

#: How a node packs what it sends, and unpacks what it is sent: as fast as the data comes.
PACK, UNPACK = sh("zstd -1 --quiet --stdout"), sh("zstd --decompress --quiet --stdout")
#: Bytes that are handed on at once, whatever a node makes of a few that it sends.
_PIECE = 1 << 20


def packed(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Pack what a node unpacks by :data:`UNPACK`.

    Args:
        pieces: The data, in pieces of any size.
    """
    packer = zstandard.ZstdCompressor(level=1, write_checksum=True).compressobj()
    for piece in pieces:
        yield packer.compress(piece)
    yield packer.flush()


class _Written:
    """Gives a sink the shape of a file."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink

    def write(self, piece: bytes) -> int:
        self._sink(bytes(piece))
        return len(piece)


def unpacked(sink: Sink, garbled: Callable[[str], SwarmbookError]) -> Sink:
    """Return a sink for what a node has packed by :data:`PACK`. Whether it was whole is seen from the data.

    Args:
        sink: Where the data goes.
        garbled: Makes the error for what cannot be unpacked, from words.
    """
    unpacker = zstandard.ZstdDecompressor().stream_writer(_Written(sink), write_size=_PIECE)

    def take(piece: bytes) -> None:
        try:
            unpacker.write(piece)
        except zstandard.ZstdError as error:
            raise garbled(f"decompression failed: {error}") from None

    return take
