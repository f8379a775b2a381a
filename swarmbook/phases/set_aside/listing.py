"""List the set-aside directories, with their age, size and cause."""

import contextlib
import re
from dataclasses import dataclass
from datetime import UTC, datetime

from swarmbook.agent.paths import SERVER_STATUS, SET_ASIDE_CAUSE, SET_ASIDE_NAME_FORMAT
from swarmbook.agent.positions import LOST_VOTE_ERRORS, SetAsideCause
from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable, UsageError, WorldError
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.galera.data import data_folder
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number, word

#: The folder beside the directories in which a comparison keeps its copy.
COPY_FOLDER = "set-aside-copy"
#: A directory has this suffix while it is being deleted, so that its remains are never compared.
DELETING_SUFFIX = ".deleting"
CHECK_NAME = "set-aside data"

_NAME = re.compile(r"forked-[A-Za-z0-9_.:-]*")
_CAUSES = {
    SetAsideCause.EVICTION.value: "the member was evicted as inconsistent",
    SetAsideCause.FORCED_RECOVERY.value: "a forced recovery discarded transactions",
    SetAsideCause.OTHER_HISTORY.value: "the cluster was restored or rebuilt without the member",
    SetAsideCause.UNREADABLE.value: "the member's position could not be read",
}
# Earlier releases recorded no cause, but the server's last errors show an eviction.
_LISTING_SCRIPT = """cd @{folder} 2>/dev/null && ls > /dev/null || exit 0
date +%s | as now
df -B1 --output=avail,size . | tail -n 1 | as disk
ls -d @{copy} 2>/dev/null | as copy
for name in forked-*; do
  [ -e "$name" ] || [ -L "$name" ] || continue
  cause=$(grep -sxF @{causes} "$name"/@{cause_file} | head -n 1)
  [ -n "$cause" ] || ! grep -qsF @{lost_vote} "$name"/@{status_file} || cause=@{eviction}
  size=$(du -skH "$name" 2>/dev/null | cut -f 1)
  echo "${size:-0}/$cause/$name"
done | as directories"""


@dataclass(frozen=True)
class Directory:
    """A set-aside directory.

    Args:
        age_s: None if its name holds no time.
        cause: A value of :class:`SetAsideCause`, or empty if the cause is unknown.
        is_partly_deleted: A deletion was interrupted.
    """

    name: str
    size: int = 0
    age_s: int | None = None
    cause: str = ""
    is_partly_deleted: bool = False


@dataclass(frozen=True)
class Listing:
    """The set-aside directories of one node, and the size of their disk in bytes.

    Args:
        has_copy: A comparison is running, or was interrupted.
    """

    directories: tuple[Directory, ...] = ()
    has_copy: bool = False
    free: int = 0
    total: int = 0

    def find(self, name: str) -> Directory | None:
        """Return the directory with this name, if there is one."""
        return next((directory for directory in self.directories if directory.name == name), None)


def listing_probe(folder: str) -> Probe[Listing | None]:
    """Build a probe for the directories in a member's data folder. It returns None if the folder cannot be read."""
    script = sh(
        _LISTING_SCRIPT,
        folder=folder,
        copy=COPY_FOLDER,
        causes=[f"-e{cause}" for cause in _CAUSES],
        cause_file=SET_ASIDE_CAUSE.name,
        lost_vote=[f"-e{error}" for error in LOST_VOTE_ERRORS],
        status_file=SERVER_STATUS.name,
        eviction=SetAsideCause.EVICTION.value,
    )
    return Probe(script, _parse_listing)


def _parse_listing(facts: Facts) -> Listing | None:
    if "directories" not in facts:
        return None
    now = number(facts["now"][0])
    free, total = map(number, facts["disk"][0].split())
    directories = []
    for entry in filter(None, facts["directories"]):
        size_kb, cause, stored_name = entry.split("/", 2)
        # `verify` ignores other names too.
        if _NAME.fullmatch(stored_name):
            name = stored_name.removesuffix(DELETING_SUFFIX)
            directories.append(
                Directory(
                    name,
                    size=number(size_kb) << 10,
                    age_s=_age_s(name, now),
                    cause=word(cause),
                    is_partly_deleted=name != stored_name,
                )
            )
    return Listing(tuple(directories), has_copy=any(facts["copy"]), free=free, total=total)


def _age_s(name: str, now: int) -> int | None:
    with contextlib.suppress(ValueError):
        created = datetime.strptime(name, SET_ASIDE_NAME_FORMAT).replace(tzinfo=UTC)
        return max(now - int(created.timestamp()), 0)
    return None


def read_listing(book: Book, node: str) -> Listing:
    """List the directories of the node that a command names.

    Raises:
        UsageError: The cluster has no such node.
        WorldError: The node does not respond, or its data folder cannot be read.
    """
    if node in book.params.without:
        raise HostUnreachable(
            f"the directory is on {node}, which is skipped; nothing was changed",
            where=node,
            next="start the machine, and repeat the command",
        )
    if node not in book.params.nodes:
        raise UsageError(
            f"there is no node {node}",
            wanted=", ".join(book.params.nodes),
            next="swarmbook set-aside PARAMS",
            code=Code.NODE_UNKNOWN,
        )
    folder = data_folder(book.params)
    listing = book.fleet[node].ask(listing_probe(folder))
    if listing is None:
        raise WorldError(f"{folder} cannot be read; nothing was changed", where=node, next="swarmbook status PARAMS")
    return listing


def _describe_age(seconds: int | None) -> str:
    if seconds is None:
        return "age unknown"
    for unit, length_s in (("day", 86_400), ("hour", 3600)):
        if seconds >= 2 * length_s:
            return f"{format_count(seconds // length_s, unit)} old"
    return f"{format_count(seconds // 60, 'minute')} old"


def _describe(directory: Directory) -> str:
    if directory.is_partly_deleted:
        return "partly deleted; to finish, repeat the command with --delete"
    cause = _CAUSES.get(directory.cause, "the cause was not recorded")
    return f"{_describe_age(directory.age_s)}, {directory.size / 1e6:,.0f} MB; {cause}"


def note(node: str, name: str, text: str) -> Check:
    """Build a finding that is compared with nothing."""
    return Check(node, name, wanted="-", seen=text, ok=True)


def _notes(node: str, listing: Listing) -> list[Check]:
    notes = [note(node, f"{node}/{directory.name}", _describe(directory)) for directory in listing.directories]
    if listing.has_copy:
        notes.append(note(node, COPY_FOLDER, "a comparison is unfinished; --compare and --delete remove its copy"))
    return notes or [note(node, CHECK_NAME, "none")]


@look()
def directories(book: Book) -> list[Check]:
    """List the set-aside directories of every node that responds, and name the other nodes."""
    params = book.params
    folder = data_folder(params)

    def not_checked(node: str, reason: str) -> list[Check]:
        return [note(node, CHECK_NAME, f"not tested: {reason}")]

    # A node keeps its data folder when it is removed from galera_nodes.
    def list_node(host: Host) -> list[Check]:
        try:
            listing = host.ask(listing_probe(folder))
        except HostUnreachable:
            return not_checked(host.name, "the node does not respond")
        if listing is not None:
            return _notes(host.name, listing)
        return not_checked(host.name, f"{folder} cannot be read") if host.name in params.members() else []

    by_node = book.fleet.each(list_node)
    for node in params.without:
        by_node[node] = not_checked(node, "the node is skipped")
    return [check for checks in by_node.values() for check in checks]
