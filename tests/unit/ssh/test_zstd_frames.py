"""Every reader of zstd data treats frames as the zstd program does: SSH streams, dumps and init scripts."""

import subprocess
from compression import zstd
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.galera.scripts import initial_scripts
from swarmbook.phases.migrate.dump import scan_dump
from swarmbook.phases.migrate.dump_file import read_chunks
from swarmbook.ssh.compression import compress, decompressing_sink
from swarmbook.testing.errors import raises

#: Longer than a block, so that a truncated frame still gives some data.
FIRST = (b"-- " + b"a comment " * 10 + b"\n") * 3000
SECOND = b"source rows.dump;\n"
SKIPPABLE = b"\x50\x2a\x4d\x18\3\0\0\0abc"


def frame(data: bytes) -> bytes:
    return zstd.compress(data, options={zstd.CompressionParameter.checksum_flag: True})


COMPLETE = {
    "one frame": frame(FIRST + SECOND),
    "two frames": frame(FIRST) + frame(SECOND),
    "empty frames": frame(b"") + frame(FIRST) + frame(b"") + frame(SECOND) + frame(b""),
    "skippable frames": SKIPPABLE + frame(FIRST) + SKIPPABLE + frame(SECOND) + SKIPPABLE,
    "our own stream": b"".join(compress([FIRST, b"", SECOND])),
}
DAMAGED = {
    "trailing text": frame(FIRST) + b"not a frame",
    "trailing newline": frame(FIRST) + b"\n",
    "trailing zeros": frame(FIRST) + bytes(512),
    "wrong checksum": frame(FIRST)[:-4] + bytes(4),
    "window of 256 MiB": b"\x28\xb5\x2f\xfd\x00\x90\x09\0\0;",
}
TRUNCATED = {
    "in a block": frame(FIRST)[:-6],
    "in the checksum": frame(FIRST)[:-2],
    "in the second header": frame(FIRST) + frame(SECOND)[:3],
    "in a skippable frame": frame(FIRST) + SKIPPABLE[:-1],
}


def each_of(inputs: dict[str, bytes]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("data", inputs.values(), ids=inputs)


def broken(message: str) -> WorldError:
    return WorldError("the transfer failed", where="sw1", seen=message, next="run it again")


def run_zstd(data: bytes) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["zstd", "--decompress", "--stdout"], input=data, capture_output=True, check=False)


def receive(data: bytes, size: int) -> bytes:
    chunks: list[bytes] = []
    sink = decompressing_sink(chunks.append, broken)
    for start in range(0, len(data), size):
        sink(data[start : start + size])
        sink(b"")
    return b"".join(chunks)


@each_of(COMPLETE)
def test_the_zstd_program_reads_the_complete_inputs(data: bytes) -> None:
    result = run_zstd(data)
    assert (result.returncode, result.stdout) == (0, FIRST + SECOND)


@each_of(DAMAGED | TRUNCATED)
def test_the_zstd_program_refuses_the_other_inputs(data: bytes) -> None:
    assert run_zstd(data).returncode == 1


@each_of(COMPLETE)
@pytest.mark.parametrize("size", [1, 5, 1 << 20])
def test_a_stream_gives_the_data_of_every_frame(data: bytes, size: int) -> None:
    assert receive(data, size) == FIRST + SECOND


@each_of(DAMAGED)
@pytest.mark.parametrize("size", [1, 1 << 20])
def test_a_damaged_stream_is_reported(data: bytes, size: int) -> None:
    with pytest.raises(WorldError, match="decompression failed"):
        receive(data, size)


@each_of(TRUNCATED)
def test_a_truncated_stream_gives_its_complete_blocks(data: bytes) -> None:
    received = receive(data, 1 << 20)
    assert len(received) >= 1 << 18
    assert FIRST.startswith(received)


@each_of(COMPLETE)
def test_a_file_gives_the_data_of_every_frame(tmp_path: Path, data: bytes) -> None:
    (file := tmp_path / "all.sql.zst").write_bytes(data)
    (tmp_path / "rows.dump").write_bytes(b"DO 1;\n")
    assert b"".join(read_chunks(file)) == FIRST + SECOND
    assert [path.name for path in initial_scripts(str(tmp_path)).files] == ["all.sql.zst", "rows.dump"]


@each_of(DAMAGED | TRUNCATED)
def test_a_damaged_or_truncated_file_is_refused(tmp_path: Path, data: bytes) -> None:
    (file := tmp_path / "all.sql.zst").write_bytes(data)
    with raises(Code.DUMP_INVALID):
        scan_dump(file, "app")
    with raises(Code.INIT_SCRIPTS_REFUSED) as error:
        initial_scripts(str(tmp_path))
    assert "cannot be decompressed" in error.value.seen


@pytest.mark.parametrize("data", [b"", SKIPPABLE, frame(b"")])
def test_an_init_script_without_data_is_refused(tmp_path: Path, data: bytes) -> None:
    (tmp_path / "all.sql.zst").write_bytes(data)
    with raises(Code.INIT_SCRIPTS_REFUSED):
        initial_scripts(str(tmp_path))
