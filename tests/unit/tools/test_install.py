"""tools/install.sh with the real uv and the real pip, on a wheel from an index that someone else keeps."""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
import sysconfig
import venv
import zipfile
from dataclasses import dataclass
from pathlib import Path

import pytest
from uv import find_uv_bin

ROOT = Path(__file__).resolve().parents[3]


@dataclass
class Place:
    """An empty environment that sees this one's pip and has its uv, so that nothing is fetched."""

    folder: Path
    digest: str

    def install(self, digest: str, *options: str, **settings: str) -> subprocess.CompletedProcess[str]:
        lock, index = self.folder / "lock.txt", str(self.folder / "index")
        lock.write_text(f"tiny==1.0 --hash=sha256:{digest}\n")
        # Without this computer's own settings, which may name an index of its own.
        environment = {key: value for key, value in os.environ.items() if not key.startswith(("PIP_", "UV_"))}
        environment |= {"PIP_CONFIG_FILE": os.devnull, "PIP_FIND_LINKS": index, "PIP_RETRIES": "0"}
        environment |= {"UV_NO_CONFIG": "1", "UV_NO_CACHE": "1", "UV_OFFLINE": "1", "UV_FIND_LINKS": index}
        environment |= {"https_proxy": "http://127.0.0.1:1", "no_proxy": ""}  # pip asks PyPI as well
        command = [str(ROOT / "tools" / "install.sh"), *options, str(self.folder / "env"), str(lock)]
        return subprocess.run(command, capture_output=True, text=True, check=False, env=environment | settings)

    @property
    def installers(self) -> list[str]:
        return [file.read_text().strip() for file in self.folder.glob("env/lib/*/site-packages/tiny-*/INSTALLER")]


@pytest.fixture
def place(tmp_path: Path) -> Place:
    venv.create(tmp_path / "env", symlinks=True)
    (tmp_path / "env" / "bin" / "uv").symlink_to(find_uv_bin())
    packages = tmp_path / "env" / "lib" / "python{}.{}".format(*sys.version_info) / "site-packages"
    (packages / "pip").symlink_to(Path(sysconfig.get_path("purelib"), "pip"))
    wheel = tmp_path / "index" / "tiny-1.0-py3-none-any.whl"
    wheel.parent.mkdir()
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr("tiny-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: tiny\nVersion: 1.0\n")
        archive.writestr("tiny-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr("tiny-1.0.dist-info/RECORD", "")
    return Place(tmp_path, hashlib.sha256(wheel.read_bytes()).hexdigest())


def test_neither_takes_other_bytes_than_those_that_were_locked(place: Place) -> None:
    refused = place.install("0" * 64)
    assert refused.returncode != 0
    assert "Hash mismatch" in refused.stderr, "uv"
    assert "DO NOT MATCH THE HASHES" in refused.stderr, "pip"
    assert place.installers == []


def test_uv_installs(place: Place) -> None:
    done = place.install(place.digest)
    assert (done.returncode, done.stderr, place.installers) == (0, "", ["uv"])


def test_pip_installs_where_uv_cannot(place: Place) -> None:
    done = place.install(place.digest, UV_FIND_LINKS=str(place.folder / "nowhere"))
    assert (done.returncode, place.installers) == (0, ["pip"])
    assert "trying pip" in done.stderr


def test_an_extra_index_does_not_rule_out_uv(place):
    done = place.install(place.digest, PIP_EXTRA_INDEX_URL="http://127.0.0.1:1/simple")
    assert (done.returncode, place.installers) == (0, ["uv"])


@pytest.mark.parametrize(
    "setting",
    [
        {"PIP_INDEX_URL": "http://127.0.0.1:1/simple"},
        {"PIP_PROXY": "http://127.0.0.1:1"},
        {"PIP_NO_INDEX": "1"},
    ],
    ids=lambda setting: next(iter(setting)),
)
def test_uv_does_not_go_round_what_pip_was_told(place: Place, setting: dict[str, str]) -> None:
    done = place.install(place.digest, **setting)
    assert (done.returncode, place.installers) == (0, ["pip"])
    assert "trying pip" not in done.stderr


def test_pip_can_be_asked_for(place: Place) -> None:
    assert place.install(place.digest, "--pip").returncode == 0
    assert place.installers == ["pip"]
