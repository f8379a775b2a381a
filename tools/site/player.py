"""Install the asciinema player from npm. The first page of the site uses it to play a recorded terminal."""

import hashlib
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

VERSION = "3.19.0"
#: SHA-256 of the package's archive. To upgrade, change the version and take the new digest from `npm pack`.
DIGEST = "2967a6b2c00c8accec700a678f7596da2e6ec4ea69336b48fe168b2531ac98e5"
#: The files that the site needs: path in the archive, and name in the site.
FILES = {
    "package/dist/bundle/asciinema-player.min.js": "asciinema-player.min.js",
    "package/dist/bundle/asciinema-player.css": "asciinema-player.css",
    "package/LICENSE": "asciinema-player.LICENSE",
}


class PlayerError(Exception):
    """The player could not be installed. The message gives the fix."""


def install(cache: Path, static: Path) -> None:
    """Copy the player's files into a folder, downloading the package unless it is cached.

    Raises:
        PlayerError: npm is missing, the download failed, or the archive has the wrong digest.
    """
    archive = cache / f"asciinema-player-{VERSION}.tgz"
    if not _is_pinned(archive):
        _download(archive)
    static.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive) as package:
        for member, name in FILES.items():
            content = package.extractfile(member)
            assert content is not None
            (static / name).write_bytes(content.read())


def _is_pinned(archive: Path) -> bool:
    return archive.is_file() and hashlib.sha256(archive.read_bytes()).hexdigest() == DIGEST


def _download(archive: Path) -> None:
    """Fetch the archive with `npm pack`, which installs no dependencies and runs none of the package's scripts."""
    package = f"asciinema-player@{VERSION}"
    npm = shutil.which("npm")
    if npm is None:
        raise PlayerError(f"the site requires npm to install {package}; on Debian or Ubuntu: sudo apt-get install npm")
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as folder:
        command = [npm, "pack", "--ignore-scripts", "--loglevel=error", package]
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if result.returncode:
            raise PlayerError(f"npm could not download {package}:\n{result.stderr.strip()}")
        downloaded = Path(folder) / archive.name
        if not _is_pinned(downloaded):
            raise PlayerError(f"the download of {package} does not match the SHA-256 digest in tools/site/player.py")
        shutil.move(downloaded, archive)
