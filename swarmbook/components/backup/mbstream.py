"""Validate a mariadb-backup stream on the fly, and extract the backup's metadata.

The stream consists of chunks, each with a magic number, a path and a checksum. Each file ends with an end-of-file
chunk. Truncation is therefore detected even between chunks, regardless of the exit codes at either end of the pipe.
"""

from __future__ import annotations

import re
import struct
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass, replace

from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.commands import Script, sh

Sink = Callable[[bytes], None]

#: Raises the soft limit on open files to the hard limit. mariadb-backup keeps every table open, and Docker 29's soft
#: limit is 1,024 files. The server raises its own limit only if the hard limit is as high as the number that it
#: requests.
RAISE_FILE_LIMIT = sh('ulimit -n "$(ulimit -Hn)"')
_MARIADB_BACKUP = sh("@!{limit}; exec mariadb-backup", limit=RAISE_FILE_LIMIT)
#: Space that a server needs in addition to its data, for the redo log and temporary files.
_OVERHEAD_BYTES = 256 << 20
_MAGIC = b"XBSTCK01"
#: The header of a chunk: magic number, flags, chunk type, length of the path.
_CHUNK_HEADER = struct.Struct("<8sBcI")
#: The header of a chunk's payload: length, offset in the file, checksum.
_PAYLOAD_HEADER = struct.Struct("<QQI")
#: Bytes that follow the path, by chunk type: payload, end of file, remove, rename (the new path's length),
#: seek (an offset).
#: The last three are written when DDL runs during the backup, or when the Aria log rotates.
_BYTES_AFTER_PATH = {b"P": _PAYLOAD_HEADER.size, b"E": 0, b"D": 0, b"R": 4, b"S": 8}
_MAX_PATH_BYTES = 4096
#: A chunk above this size is treated as damaged. mariadb-backup writes chunks of at most 10 MiB.
_MAX_CHUNK_BYTES = 1 << 30
#: The files whose contents are parsed. Each has a few hundred bytes.
_METADATA_FILES = ("mariadb_backup_galera_info", "xtrabackup_galera_info", "mariadb_backup_info", "xtrabackup_info")
_MAX_METADATA_BYTES = 64 << 10
_POSITION_PATTERN = re.compile(r"([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}):([0-9]{1,19})(?:\s+([0-9,-]+))?\s*")
_VERSION = re.compile(r"^server_version = ([A-Za-z0-9.+~:-]{1,80})", re.MULTILINE)
_BINLOG_PATTERN = re.compile(r"^binlog_pos = filename '([A-Za-z0-9_.-]{1,80})', position '([0-9]{1,19})'", re.MULTILINE)
_GTID_LIST_PATTERN = re.compile(r"^binlog_pos = .*GTID of the last change '([0-9,-]{1,400})'", re.MULTILINE)


class InvalidBackupStream(ValueError):
    """The mariadb-backup stream is damaged or truncated."""


@dataclass(frozen=True)
class BackupInfo:
    """A backup's metadata.

    Args:
        size: The size of the stream, in bytes.
        files: The number of files.
        uuid: The cluster's state UUID, or empty if the backup has none.
        seqno: The sequence number of its last transaction.
        gtid: Its GTID position, or empty if GTIDs are off.
        server: The server's version.
        binlog: The binary log and the offset at which the backup ends, if binary logging is on.
    """

    size: int
    files: int
    uuid: str = ""
    seqno: int = -1
    gtid: str = ""
    server: str = ""
    binlog: tuple[str, int] | None = None

    @property
    def position(self) -> str:
        """``UUID:SEQNO``, or an empty string if it is unknown."""
        return f"{self.uuid}:{self.seqno}" if self.uuid else ""


def copy_backup(
    run: Callable[[Sink], tuple[bool, str]], write: Sink, template: Snapshot, gtids_at: Callable[[str, int], str]
) -> Snapshot:
    """Validate a backup's stream while it is written, and return ``template`` with the finished backup's metadata.

    Args:
        run: Runs mariadb-backup with its output going to a sink. Returns whether it succeeded, and its error output.
        gtids_at: Returns the GTID position at an offset in one of the member's binary logs.

    Raises:
        InvalidBackupStream: mariadb-backup failed, or its stream is damaged or truncated.
    """
    started = time.monotonic()
    reader = Reader()

    def sink(chunk: bytes) -> None:
        reader.feed(chunk)
        write(chunk)

    ok, output = run(sink)
    if not ok or "completed OK!" not in output:
        raise InvalidBackupStream(f"mariadb-backup failed: {output.strip()[-1500:] or 'no output'}")
    info = reader.end()
    gtid = info.gtid
    # mariadb-backup omits GTIDs with another server ID than the member's. A cluster has such GTIDs if its binary logs
    # were turned on while it was running.
    domain, _, server = template.source.partition("-")
    if domain != server and info.binlog:
        own = [each for each in gtids_at(*info.binlog).split(",") if each.startswith(f"{domain}-")]
        others = [each for each in gtid.split(",") if each and not each.startswith(f"{domain}-")]
        gtid = ",".join(own + others)
    return replace(
        template,
        position=info.position,
        gtid=gtid,
        server=info.server,
        size=info.size,
        complete=True,
        seconds=time.monotonic() - started,
    )


def backup_command(options: Script) -> Script:
    """Build the command that writes a stream. ``options`` give the login and a target directory, which stays empty."""
    return sh("(@!{run} @!{options} --backup --stream=mbstream --galera-info)", run=_MARIADB_BACKUP, options=options)


def prepare_command(folder: str) -> Script:
    """Build the command that makes an extracted backup consistent. The shell runs it with ``exec``."""
    return sh("@!{run} --prepare --target-dir=@{folder}", run=_MARIADB_BACKUP, folder=folder)


def required_space(snapshot: Snapshot) -> int:
    """Return the free bytes that a node needs to restore a snapshot.

    The old data stays on the disk, so its size does not count as free.
    """
    return snapshot.size + snapshot.size // 10 + _OVERHEAD_BYTES


class Reader:
    """Parses a stream incrementally. Call :meth:`feed` with data of any size, and then :meth:`end`."""

    def __init__(self) -> None:
        self._header = bytearray()
        self._size = self._files = 0
        self._open_files: set[bytes] = set()
        self._metadata: dict[str, bytearray] = {}
        #: State of the current chunk.
        self._path = b""
        self._remaining = self._expected_checksum = self._checksum = 0
        self._in_payload = False

    def feed(self, data: bytes) -> None:
        """Parse the next bytes, or raise InvalidBackupStream if they are malformed."""
        self._size += len(data)
        offset = 0
        while offset < len(data):
            if self._in_payload:
                taken = min(self._remaining, len(data) - offset)
                self._read_payload(memoryview(data)[offset : offset + taken])
                offset += taken
                continue
            # A header may be split across several calls.
            need = self._header_size() - len(self._header)
            self._header += data[offset : offset + need]
            offset += need
            if self._header_size() <= len(self._header):
                self._parse_header()

    def end(self) -> BackupInfo:
        """Return the backup's metadata, or raise InvalidBackupStream if the stream is truncated."""
        if self._in_payload or self._header or self._open_files or not self._files:
            raise InvalidBackupStream(
                f"the stream is truncated after {self._size:,} bytes and {self._files} complete files"
            )
        # mariadb-backup writes backup_info last, so a stream without that file was truncated between two files.
        if not any(name.endswith("backup_info") for name in self._metadata):
            raise InvalidBackupStream(
                f"the stream is truncated after {self._files} complete files: the final metadata file of mariadb-backup is missing"
            )
        texts = {name: bytes(content).decode(errors="replace") for name, content in self._metadata.items()}
        info = "\n".join(text for name, text in texts.items() if name.endswith("backup_info"))
        galera_info = next((text for name, text in texts.items() if name.endswith("galera_info")), "")
        position = _POSITION_PATTERN.fullmatch(galera_info)
        version = _VERSION.search(info)
        gtids = _GTID_LIST_PATTERN.search(info)
        if gtids:
            gtid = gtids[1]
        elif position and position[3] and "-" in position[3]:
            gtid = position[3]
        else:
            gtid = ""
        return BackupInfo(
            size=self._size,
            files=self._files,
            uuid=position[1] if position else "",
            seqno=int(position[2]) if position else -1,
            gtid=gtid or "",
            server=version[1] if version else "",
            binlog=(binlog[1], int(binlog[2])) if (binlog := _BINLOG_PATTERN.search(info)) else None,
        )

    def _header_size(self) -> int:
        """Return the size of the current header. The size can grow as more of the header is buffered."""
        if len(self._header) < _CHUNK_HEADER.size:
            return _CHUNK_HEADER.size
        magic, _, kind, length = _CHUNK_HEADER.unpack_from(self._header)
        if magic != _MAGIC or kind not in _BYTES_AFTER_PATH or not 0 < length <= _MAX_PATH_BYTES:
            raise InvalidBackupStream(f"invalid chunk header at or before byte {self._size - len(self._header):,}")
        need = _CHUNK_HEADER.size + int(length) + _BYTES_AFTER_PATH[kind]
        if kind == b"R" and len(self._header) >= need:
            renamed = int.from_bytes(self._header[need - 4 : need], "little")
            if not 0 < renamed <= _MAX_PATH_BYTES:
                raise InvalidBackupStream(f"invalid path length in a rename: {renamed:,} bytes")
            need += renamed
        return need

    def _parse_header(self) -> None:
        _, _, kind, length = _CHUNK_HEADER.unpack_from(self._header)
        self._path = bytes(self._header[_CHUNK_HEADER.size : _CHUNK_HEADER.size + length])
        if kind == b"E":
            self._open_files.discard(self._path)
            self._files += 1
        elif kind == b"P":
            self._remaining, _, self._expected_checksum = _PAYLOAD_HEADER.unpack_from(
                self._header, _CHUNK_HEADER.size + length
            )
            if self._remaining > _MAX_CHUNK_BYTES:
                raise InvalidBackupStream(f"a chunk is too large: {self._remaining:,} bytes")
            self._open_files.add(self._path)
            self._checksum = 0
            self._in_payload = True
            if not self._remaining:
                self._read_payload(memoryview(b""))
        self._header.clear()

    def _read_payload(self, content: memoryview) -> None:
        self._checksum = zlib.crc32(content, self._checksum)
        self._remaining -= len(content)
        name = self._path.decode(errors="replace")
        if name in _METADATA_FILES:
            metadata = self._metadata.setdefault(name, bytearray())
            metadata += content[: max(_MAX_METADATA_BYTES - len(metadata), 0)]
        if not self._remaining:
            self._in_payload = False
            if self._checksum != self._expected_checksum:
                raise InvalidBackupStream(f"checksum mismatch in a chunk of {name[:80]!r}")
