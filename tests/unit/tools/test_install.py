"""tools/install.sh with the real uv and pip, installing a wheel from a local index."""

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
class Sandbox:
    """An empty virtual environment that links to the test environment's pip and uv, so that nothing is downloaded."""

    folder: Path
    digest: str

    def install(self, digest: str, *options: str, **settings: str) -> subprocess.CompletedProcess[str]:
        lock, index = self.folder / "lock.txt", str(self.folder / "index")
        lock.write_text(f"tiny==1.0 --hash=sha256:{digest}\n")
        # Ignore this computer's settings, which may name another index.
        environment = {key: value for key, value in os.environ.items() if not key.startswith(("PIP_", "UV_"))}
        environment |= {"PIP_CONFIG_FILE": os.devnull, "PIP_FIND_LINKS": index, "PIP_RETRIES": "0"}
        environment |= {"PIP_NO_CACHE_DIR": "1"}  # pip warns if the home directory is not writable
        environment |= {"UV_NO_CONFIG": "1", "UV_NO_CACHE": "1", "UV_OFFLINE": "1", "UV_FIND_LINKS": index}
        # Point the proxy at a closed port, because pip would also query PyPI.
        environment |= {"https_proxy": "http://127.0.0.1:1", "no_proxy": ""}
        command = [str(ROOT / "tools" / "install.sh"), *options, str(self.folder / "env"), str(lock)]
        return subprocess.run(command, capture_output=True, text=True, check=False, env=environment | settings)

    @property
    def installers(self) -> list[str]:
        return [file.read_text().strip() for file in self.folder.glob("env/lib/*/site-packages/tiny-*/INSTALLER")]


@pytest.fixture
def sandbox(tmp_path: Path) -> Sandbox:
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
    return Sandbox(tmp_path, hashlib.sha256(wheel.read_bytes()).hexdigest())


@pytest.mark.slow
def test_both_installers_refuse_a_wrong_hash(sandbox: Sandbox) -> None:
    refused = sandbox.install("0" * 64)
    assert refused.returncode != 0
    assert "Hash mismatch" in refused.stderr, "uv"
    assert "DO NOT MATCH THE HASHES" in refused.stderr, "pip"
    assert sandbox.installers == []


@pytest.mark.slow
def test_uv_installs_the_locked_packages(sandbox: Sandbox) -> None:
    done = sandbox.install(sandbox.digest)
    assert (done.returncode, done.stderr, sandbox.installers) == (0, "", ["uv"])


@pytest.mark.slow
def test_pip_is_the_fallback_if_uv_cannot_install(sandbox: Sandbox) -> None:
    done = sandbox.install(sandbox.digest, UV_FIND_LINKS=str(sandbox.folder / "nowhere"))
    assert (done.returncode, sandbox.installers) == (0, ["pip"])
    assert "trying pip" in done.stderr


@pytest.mark.slow
def test_uv_is_still_used_with_an_extra_package_index(sandbox):
    done = sandbox.install(sandbox.digest, PIP_EXTRA_INDEX_URL="http://127.0.0.1:1/simple")
    assert (done.returncode, sandbox.installers) == (0, ["uv"])


@pytest.mark.slow
@pytest.mark.parametrize(
    "setting",
    [
        {"PIP_INDEX_URL": "http://127.0.0.1:1/simple"},
        {"PIP_PROXY": "http://127.0.0.1:1"},
        {"PIP_NO_INDEX": "1"},
    ],
    ids=lambda setting: next(iter(setting)),
)
def test_pip_is_used_if_it_has_an_index_or_proxy_setting(sandbox: Sandbox, setting: dict[str, str]) -> None:
    done = sandbox.install(sandbox.digest, **setting)
    assert (done.returncode, sandbox.installers) == (0, ["pip"])
    assert "trying pip" not in done.stderr


@pytest.mark.slow
def test_pip_can_be_selected_explicitly(sandbox: Sandbox) -> None:
    assert sandbox.install(sandbox.digest, "--pip").returncode == 0
    assert sandbox.installers == ["pip"]
