"""Upload files with one command, and move them into place once all are complete."""

from collections.abc import Mapping
from pathlib import PurePosixPath

from swarmbook.ssh.commands import Script, lines, sh

# A lost connection looks like end of file on the node, so check every file's size before replacing any.
_RECEIVE_SCRIPT = """(umask 022; mkdir -p @{folder}) && umask 077 && rm -f @{new} && head -c @{size} > @{new} || exit 1
[ "$(stat -c %s @{new})" = @{size} ] || { rm -f @{new}; echo 'the file was truncated in transit' >&2; exit 1; }
chmod @{mode} @{new} || exit 1"""


def receive_command(files: Mapping[str, tuple[int, int]]) -> Script:
    """Build the command that reads consecutive files from standard input, given each path's size in bytes and mode.

    Each file is written under a temporary name, given its mode, synced and renamed. A power cut therefore leaves the
    old file or the new one, but never an empty one.
    """
    folders = {path: str(PurePosixPath(path).parent) for path in files}
    receive = [
        sh(_RECEIVE_SCRIPT, folder=folders[path], new=f"{path}.new", size=size, mode=f"{mode:04o}")
        for path, (size, mode) in files.items()
    ]
    return lines(
        *receive,
        sh("sync @{new} || exit 1", new=[f"{path}.new" for path in files]),
        *(sh("mv -f @{new} @{path} || exit 1", new=f"{path}.new", path=path) for path in files),
        sh("sync @{folders}", folders=sorted(set(folders.values()))),
    )
