"""Break down an image's size by package.

dpkg's own sizes will not do: they count the manuals that were left out, and not what a recipe unpacked by itself.
"""

from __future__ import annotations

import re
import tarfile
import tempfile
from collections import Counter
from contextlib import closing
from typing import IO

from swarmbook.base.text import typed
from swarmbook.base.translate import border
from swarmbook.docker.api import Engine
from swarmbook.docker.images import export_files

_LIST = re.compile(r"var/lib/dpkg/info/([^/:]+)(?::[^/]+)?\.list")
#: Bytes below which packages and files are counted together.
_SMALL = 1 << 20
_REST = "all that is smaller than 1 MiB"


def sizes_in(engine: Engine, tag: str) -> list[tuple[str, int]]:
    """List what is in an image, as :func:`read_sizes` does.

    Args:
        engine: Where the image is.
        tag: Its name.

    Raises:
        WorldError: The engine does not hand out its files, or the temporary folder has no room for them
            (``no-room-here``).
    """
    folder = tempfile.gettempdir()
    with border(where=folder, next=f"df -h {typed(folder)}"), tempfile.TemporaryFile() as archive:
        with closing(export_files(engine, tag)) as pieces:
            archive.writelines(pieces)
        archive.seek(0)
        return read_sizes(archive)


def read_sizes(archive: IO[bytes]) -> list[tuple[str, int]]:
    """List the sizes in bytes of packages, by name, and of files outside any package, by path.

    The largest come first. Small items are combined into the last entry.

    Args:
        archive: A tar archive of a Debian file system.
    """
    files: dict[str, int] = {}
    owners: dict[str, str] = {}
    with tarfile.open(fileobj=archive, mode="r:") as tar:
        for member in filter(tarfile.TarInfo.isfile, tar):
            files[f"/{member.name}"] = member.size
            if (listed := _LIST.fullmatch(member.name)) and (stream := tar.extractfile(member)):
                owners |= dict.fromkeys(stream.read().decode(errors="replace").splitlines(), listed[1])
    sizes: Counter[str] = Counter()
    for path, size in files.items():
        # Debian 12 lists /lib and /bin, which are links into /usr.
        sizes[owners.get(path) or owners.get(path.removeprefix("/usr"), path)] += size
    large = [(what, size) for what, size in sizes.most_common() if size >= _SMALL]
    return [*large, (_REST, sum(size for size in sizes.values() if size < _SMALL))]
