"""Break down an image's size by package.

dpkg's own sizes are inaccurate: they include the omitted manuals, and exclude the files that a Dockerfile extracted.
"""

import re
import tarfile
import tempfile
from collections import Counter
from contextlib import closing
from typing import IO

from swarmbook.base.external_errors import translate_errors
from swarmbook.base.text import shell_quoted
from swarmbook.docker.api import Engine
from swarmbook.docker.images import export_files

_DPKG_FILE_LIST = re.compile(r"var/lib/dpkg/info/([^/:]+)(?::[^/]+)?\.list")
#: Packages and files smaller than this many bytes are combined into one entry.
_MIN_LISTED_BYTES = 1 << 20
_SMALL_FILES_LABEL = "all that is smaller than 1 MiB"


def image_sizes(engine: Engine, tag: str) -> list[tuple[str, int]]:
    """List the sizes of an image's packages and files, as :func:`read_sizes` does.

    Raises:
        WorldError: The engine cannot export the image, or the temporary folder is too small (``no-room-here``).
    """
    folder = tempfile.gettempdir()
    with translate_errors(where=folder, next=f"df -h {shell_quoted(folder)}"), tempfile.TemporaryFile() as archive:
        with closing(export_files(engine, tag)) as chunks:
            archive.writelines(chunks)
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
            if (listed := _DPKG_FILE_LIST.fullmatch(member.name)) and (stream := tar.extractfile(member)):
                owners |= dict.fromkeys(stream.read().decode(errors="replace").splitlines(), listed[1])
    sizes: Counter[str] = Counter()
    for path, size in files.items():
        # Debian 12's packages list their files under /lib and /bin, which are symlinks into /usr.
        sizes[owners.get(path) or owners.get(path.removeprefix("/usr"), path)] += size
    large = [(name, size) for name, size in sizes.most_common() if size >= _MIN_LISTED_BYTES]
    return [*large, (_SMALL_FILES_LABEL, sum(size for size in sizes.values() if size < _MIN_LISTED_BYTES))]
