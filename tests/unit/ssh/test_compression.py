"""Data that is compressed for SSH arrives unchanged, and corrupt input is reported."""

import random
from compression import zstd

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.ssh.compression import compress, decompressing_sink

DATA = random.Random(1).randbytes(300_000) + b"a page of zeros" + bytes(5 << 20)


def broken(message: str) -> WorldError:
    return WorldError("it broke off", where="sw1", wanted="a stream", seen=message, next="again")


@pytest.mark.parametrize("size", [1, 7, 4096, 1 << 20])
def test_data_is_decompressed_in_chunks_of_any_size(size: int) -> None:
    data = DATA[: size * 100_000]
    sent = zstd.compress(data)
    pieces: list[bytes] = []
    take = decompressing_sink(pieces.append, broken)
    for at in range(0, len(sent), size):
        take(sent[at : at + size])
    assert b"".join(pieces) == data


def test_compressed_data_is_valid_zstd() -> None:
    sent = b"".join(compress(DATA[at : at + 100_000] for at in range(0, len(DATA), 100_000)))
    assert len(sent) < len(DATA) / 10
    assert zstd.decompress(sent) == DATA
    assert zstd.decompress(b"".join(compress([]))) == b""


def test_highly_compressed_input_is_delivered_in_bounded_chunks() -> None:
    sizes: list[int] = []
    decompressing_sink(lambda piece: sizes.append(len(piece)), broken)(zstd.compress(bytes(300 << 20)))
    assert sum(sizes) == 300 << 20 and max(sizes) <= 1 << 20


def test_invalid_zstd_input_raises_the_error_that_the_caller_supplies() -> None:
    with pytest.raises(WorldError, match="it broke off") as error:
        decompressing_sink(lambda _: None, broken)(b"bash: zstd: command not found\n")
    assert "Zstandard" in error.value.seen


def test_an_error_from_the_sink_propagates() -> None:
    def full(piece: bytes) -> None:
        raise KeyError(len(piece))

    with pytest.raises(KeyError):
        decompressing_sink(full, broken)(zstd.compress(DATA))
