"""Read and change a member's data folder while its server is stopped."""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from swarmbook.agent.paths import (
    CONFIG,
    DATA,
    EVICTED_MARKER,
    ROOT,
    RUN,
    SAVED_VIEW,
    SERVER_STATUS,
    SET_ASIDE_CAUSE,
    SET_ASIDE_NAME_FORMAT,
    SOCKET,
    UNCOMPARED,
)
from swarmbook.agent.positions import (
    NO_POSITION,
    UUID,
    DatadirCondition,
    DatadirState,
    Fork,
    Position,
    SetAsideCause,
    lost_vote_with_unique_data,
    read_forks,
    read_position,
)
from swarmbook.agent.processes import AS_MYSQL, Processes, StartFailed, as_mysql, log, show_errors
from swarmbook.agent.startup import StartupOrders, View
from swarmbook.agent.unrecorded import count_unrecorded

#: The position that the member had when it last asked for a state transfer. Removed once the transfer is over.
POSITION_BEFORE_TRANSFER = ROOT / "reached"
#: Exists from the moment that a joining member has set aside any data of its own, until it is Synced.
JOINING_MARKER = ROOT / "joining"
#: Lists the members of a new database, with its creator first. The file is removed before any server starts for
#: clients.
INITIAL_MEMBERS_FILE = ROOT / "together"
_GRASTATE = DATA / "grastate.dat"
_FORKS_FILE = ROOT / "forks"
_SERIES_FILE = ROOT / "series"
_MAX_FORKS = 100


def read(path: Path) -> str:
    """Return the content of a file; empty if it does not exist."""
    try:
        return path.read_text("utf-8", "replace")
    except FileNotFoundError:
        return ""


def sync(*paths: Path) -> None:
    """Call fsync on each of these files or directories."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def write(path: Path, text: str) -> None:
    """Replace a file so that a power cut leaves either the old or the new content."""
    if read(path) != text:
        new = path.with_name(f"{path.name}.new")
        new.write_text(text, "utf-8")
        new.chmod(0o644)
        sync(new)
        new.replace(path)
        sync(path.parent)


def remove(*paths: Path) -> None:
    """Remove files and folders that may not exist."""
    subprocess.run(["rm", "-rf", "--", *paths], check=True)


def make_folder(path: Path, mode: str = "0750", owner: str = "mysql") -> None:
    """Create a folder for the server, or correct its owner and mode."""
    subprocess.run(["install", "-d", "-m", mode, "-o", owner, "-g", "mysql", path], check=True)


def make_datadir(path: Path = DATA) -> None:
    """Create a datadir without copy-on-write, which nearly doubles btrfs's writes per flush (docs/your-own-hosts.md)."""
    make_folder(path)
    subprocess.run(["chattr", "+C", path], stderr=subprocess.DEVNULL, check=False)


def prepare() -> None:
    """Create the member's folders, and remove the files that an earlier start of this container left in /run."""
    ROOT.chmod(0o755)
    make_datadir()
    make_folder(ROOT / "tmp", "0700")
    make_folder(ROOT / "commit-index")
    make_folder(UNCOMPARED)
    make_folder(RUN, owner="root")
    make_folder(SOCKET.parent, "0755")
    remove(*RUN.iterdir(), *SOCKET.parent.iterdir())


def has_data() -> bool:
    """Tell whether the datadir has any content."""
    return any(name != "lost+found" for name in os.listdir(DATA))


def is_in_use() -> bool:
    """Tell whether a server has the datadir open. Aria and InnoDB each lock a file until they have shut down."""
    try:
        for name in ("aria_log_control", "ibdata1"):
            with as_mysql(), contextlib.suppress(FileNotFoundError), (DATA / name).open("rb") as file:
                fcntl.lockf(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False


def saved_state() -> Position:
    """Return the position in grastate.dat. Its seqno is -1 unless the server stopped cleanly."""
    with as_mysql():
        match = re.search(rf"^uuid:\s*({UUID})\nseqno:\s*(-?[0-9]+)\n", read(_GRASTATE), re.MULTILINE)
    return Position(match[1], int(match[2])) if match else NO_POSITION


def recover_position(processes: Processes) -> str:
    """Return InnoDB's ``UUID:SEQNO[,GTID]``, or an empty string. Requires the server's configuration file."""
    output = RUN / "recover.log"
    # The empty --wsrep-status-file keeps this run from overwriting the SERVER_STATUS file of the stopped server.
    processes.run(
        [*AS_MYSQL, "mariadbd", f"--defaults-file={CONFIG}", "--wsrep-status-file=", "--wsrep-recover"], output
    )
    positions: list[str] = re.findall(rf"WSREP: Recovered position: *({UUID}:[0-9]+(?:,[0-9-]+)?)", read(output))
    if not positions:
        log("InnoDB did not report a position; its errors and last lines:")
        show_errors(output)
    return positions[-1] if positions else ""


def inspect_datadir(processes: Processes, gtid_domain: int) -> tuple[DatadirState, str]:
    """Inspect the datadir. Return its state, and the position that InnoDB recovered if recovery was needed.

    ``gtid_domain`` is 0 for a member without binary logs.
    """
    forks = read_forks(read(_FORKS_FILE).split())[-_MAX_FORKS:]
    if (DATA / ".sst").exists():
        log("discarding an incomplete state transfer")
        # Remove .sst last, so that an interruption cannot leave a partial datadir that looks complete.
        remove(*(path for path in DATA.iterdir() if path.name not in (".sst", "lost+found")), DATA / ".sst")
    (DATA / "sst_in_progress").unlink(missing_ok=True)
    # A new container reuses process IDs, so the script would take another process for its previous instance.
    (DATA / "wsrep_sst.pid").unlink(missing_ok=True)
    if not (DATA / "ibdata1").exists():
        # If the member's position was unknown before the state transfer, the old datadir that was moved aside may hold
        # the cluster's last commits. Report the data as irreplaceable until a state transfer has succeeded.
        reached = read(POSITION_BEFORE_TRANSFER)
        return DatadirState(
            DatadirCondition.NONE, read_position(reached), forks, irreplaceable=reached == "unknown\n"
        ), ""
    saved = saved_state()
    if saved.uuid != NO_POSITION.uuid and saved.seqno >= 0:
        return DatadirState(DatadirCondition.SOUND, saved, forks), ""
    log("the last stop was not clean; reading the position from InnoDB")
    recovered = recover_position(processes)
    position = read_position(recovered)
    if position is None or position.uuid == NO_POSITION.uuid:
        return DatadirState(DatadirCondition.NONE, None, forks, irreplaceable=True), ""
    if unrecorded := gtid_domain and _count_unrecorded(gtid_domain, position, recovered):
        log(f"InnoDB's position lacks the last {unrecorded} transactions, so Galera cannot continue from it")
        position = _with_unrecorded(position, unrecorded)
    elif position.uuid == saved.uuid:
        return DatadirState(DatadirCondition.SOUND, position, forks), recovered
    with as_mysql():
        errors = read(SERVER_STATUS)
    if "Inconsistency detected" in errors and not lost_vote_with_unique_data(errors):
        write(EVICTED_MARKER, time.strftime("%FT%TZ\n", time.gmtime()))
    return DatadirState(DatadirCondition.UNSAFE, position, forks, lost_vote_with_unique_data(errors)), recovered


def _count_unrecorded(gtid_domain: int, position: Position, recovered: str) -> int:
    gtid = recovered.partition(",")[2]
    with as_mysql():
        return count_unrecorded(DATA, gtid_domain, position.seqno, int(gtid.rpartition("-")[2] or 0))


def _with_unrecorded(position: Position, count: int) -> Position:
    before_joining = read_position(read(POSITION_BEFORE_TRANSFER))
    if before_joining is None:
        return Position(position.uuid, position.seqno + count)
    # A joining member defers its flushes, so InnoDB may have lost the transactions in its binary log.
    if before_joining.uuid == position.uuid and before_joining.seqno > position.seqno:
        return before_joining
    return position


def read_members(own: str) -> tuple[str, ...]:
    """Return the names of the configured members.

    Release 0.1.0 wrote no list of members. It marked the only member of a cluster with the file ``alone``.
    """
    return tuple(read(ROOT / "members").split()) or ((own,) if (ROOT / "alone").exists() else ())


def read_startup_orders(own: str) -> StartupOrders:
    """Read the instructions that ``swarmbook recover`` has left for this member.

    The file ``hold`` contains a deadline. ``recover`` contains a position, a deadline and possibly ``new-history``.
    """
    marker = read(ROOT / "recover").split()

    def valid(deadline: Sequence[str]) -> bool:
        return bool(deadline) and deadline[0].isdecimal() and time.time() <= int(deadline[0])

    return StartupOrders(
        hold=valid(read(ROOT / "hold").split()),
        chosen=read_position(marker[0]) if valid(marker[1:]) else None,
        new_history="new-history" in marker,
        created_database=read(INITIAL_MEMBERS_FILE).split()[:1] == [own],
    )


def consume_startup_orders() -> None:
    """Remove the order files, so that an order applies to at most one server start."""
    with contextlib.suppress(FileNotFoundError):
        (ROOT / "recover").replace(ROOT / "recover.used")
    if INITIAL_MEMBERS_FILE.exists():
        remove(INITIAL_MEMBERS_FILE, ROOT / "copy", *(ROOT / "tmp").glob("copy*"))
    sync(ROOT)


def write_forks(forks: Sequence[Fork]) -> None:
    """Replace the member's list of forks, which are the points at which the cluster's history diverged."""
    write(_FORKS_FILE, "".join(f"{position}:{tag}\n" for position, tag in forks))


def join_was_interrupted() -> bool:
    """Tell whether the server last stopped during a state transfer, so that it has committed nothing of its own."""
    return JOINING_MARKER.exists() and saved_state().uuid == NO_POSITION.uuid


def finish_join() -> None:
    """Remove the files of an unfinished join, so that they cannot return after a power cut."""
    for path in (JOINING_MARKER, POSITION_BEFORE_TRANSFER):
        if path.exists():
            path.unlink()
            sync(ROOT)


def move_aside(cause: SetAsideCause) -> None:
    """Move the datadir to ``forked-TIME`` with a record of the cause, and create an empty one.

    Raises:
        StartFailed: The disk has no room for a second datadir.
    """
    if not (DATA / "ibdata1").exists():  # an earlier attempt to join has already moved the datadir
        return
    used = 0
    for folder, _, names in os.walk(DATA):
        used += sum(os.lstat(f"{folder}/{name}").st_blocks * 512 for name in names)
    disk = os.statvfs(DATA)
    problem = "this member's data may hold transactions that the cluster lacks"
    if disk.f_bavail * disk.f_frsize < used * 1.1:
        raise StartFailed(
            f"{problem}, and its disk has no room for a second datadir. Move the folder 'data' to another disk"
        )
    with as_mysql():
        write(SET_ASIDE_CAUSE, f"{cause.value}\n")
    aside = ROOT / time.strftime(SET_ASIDE_NAME_FORMAT, time.gmtime())
    DATA.rename(aside)
    make_datadir()
    sync(ROOT)
    log(f"{problem}. The data is kept in {aside.name}, next to the folder 'data'")


def force_full_state_transfer() -> None:
    """Make Galera request a full state transfer."""
    with as_mysql():
        mark_unsafe()


def mark_unsafe() -> None:
    """Keep the data from being used again, because it may lack a change from before its position.

    Galera records a failure to apply a change by writing to grastate.dat, which can fail on a full disk. Removing the
    file needs no space. The caller must run as the server's user.
    """
    _GRASTATE.unlink(missing_ok=True)
    sync(DATA)


def allow_bootstrap(position: Position) -> None:
    """Write a grastate.dat that lets Galera bootstrap a primary component at this position."""
    state = f"# GALERA saved state\nversion: 2.1\nuuid:    {position.uuid}\nseqno:   {position.seqno}\nsafe_to_bootstrap: 1\n"
    with as_mysql():
        write(_GRASTATE, state)


def save_view(view: View, ticket: str) -> None:
    """Write the view for Galera's primary component recovery. An empty view removes the saved view."""
    with as_mysql():
        SAVED_VIEW.unlink(missing_ok=True)
        if view:
            lines = "".join(f"member: {each} 0\n" for _, each in view)
            SAVED_VIEW.write_text(
                f"my_uuid: {ticket}\n#vwbeg\nview_id: 3 {view[0][1]} 1\nbootstrap: 0\n{lines}#vwend\n"
            )


def saved_view_id() -> str:
    """Return the ID of the saved view, which changes when Galera installs a primary view."""
    with as_mysql():
        return "".join(re.findall(r"^view_id: (.*)", read(SAVED_VIEW), re.MULTILINE))


def image_series() -> str:
    """Return the MariaDB series of this image, such as ``11.8``."""
    return Path("/usr/share/swarmbook/series").read_text("ascii").strip()


def record_series() -> None:
    """Record that the system tables belong to this image's series."""
    write(_SERIES_FILE, f"{image_series()}\n")


def needs_upgrade() -> bool:
    """Tell whether the system tables belong to an earlier MariaDB series.

    Raise StartFailed if their series is newer.
    """
    if not has_data():
        record_series()
    # Earlier images did not record the series, and all of them had MariaDB 11.8.
    previous = read(_SERIES_FILE).strip() or "11.8"
    current = image_series()
    if [int(part) for part in previous.split(".")] > [int(part) for part in current.split(".")]:
        raise StartFailed(
            f"MariaDB {current} cannot open the data of MariaDB {previous}. Set mariadb_version to {previous} again"
        )
    return previous != current
