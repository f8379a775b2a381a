"""What is packed on its way through SSH: it arrives as it was, whatever a node sends."""

from __future__ import annotations

import random

import pytest
import zstandard

from swarmbook.base.errors import WorldError
from swarmbook.ssh.compression import packed, unpacked

DATA = random.Random(1).randbytes(300_000) + b"a page of zeros" + bytes(5 << 20)


def broken(said: str) -> WorldError:
    return WorldError("it broke off", where="sw1", wanted="a stream", seen=said, next="again")


@pytest.mark.parametrize("size", [1, 7, 4096, 1 << 20])
def test_what_a_node_packs_arrives_as_it_was(size: int) -> None:
    data = DATA[: size * 100_000]
    sent = zstandard.compress(data)
    pieces: list[bytes] = []
    take = unpacked(pieces.append, broken)
    for at in range(0, len(sent), size):
        take(sent[at : at + size])
    assert b"".join(pieces) == data


def test_what_is_sent_packed_is_what_a_node_unpacks() -> None:
    sent = b"".join(packed(DATA[at : at + 100_000] for at in range(0, len(DATA), 100_000)))
    assert len(sent) < len(DATA) / 10
    assert zstandard.ZstdDecompressor().decompressobj().decompress(sent) == DATA
    assert zstandard.ZstdDecompressor().decompressobj().decompress(b"".join(packed([]))) == b""


def test_a_few_bytes_that_unpack_to_many_come_in_pieces() -> None:
    sizes: list[int] = []
    unpacked(lambda piece: sizes.append(len(piece)), broken)(zstandard.compress(bytes(300 << 20)))
    assert sum(sizes) == 300 << 20 and max(sizes) <= 1 << 20


def test_what_is_not_packed_is_an_error_of_the_caller() -> None:
    with pytest.raises(WorldError, match="it broke off") as error:
        unpacked(lambda _: None, broken)(b"bash: zstd: command not found\n")
    assert "decompression failed" in error.value.seen


def test_what_the_sink_raises_passes() -> None:
    def full(piece: bytes) -> None:
        raise KeyError(len(piece))

    with pytest.raises(KeyError):
        unpacked(full, broken)(zstandard.compress(DATA))
