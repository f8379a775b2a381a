"""Run `make release` in a clean clone, and verify the result with standard tools."""

import json
import os
import subprocess
import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest

from swarmbook.docker.api import Engine

from .python_image import python_image

#: The test is slow: it installs from the package index twice, and creates a virtual environment in the clone.
pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
VERSION = "7.8.9"


def sh(command: str, cwd: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, **environment}
    return subprocess.run(["sh", "-c", command], cwd=cwd, env=environment, capture_output=True, text=True, timeout=900)


def check_ci_image(dist: Path, tmp_path: Path, docker: Any) -> None:
    """Build and run the CI image, as docs/team.md#run-from-ci describes."""
    base = python_image(Engine(docker, "this computer"))
    tag = f"swarmbook-test-runner-{os.getpid()}"
    try:
        options = f"-q --network host --build-arg BASE={base} -f {ROOT}/docs/ci/Dockerfile"
        done = sh(f"docker build {options} -t {tag} {dist}", tmp_path)
        assert done.returncode == 0, done.stdout + done.stderr
        result = sh(f"docker run --rm --network none {tag} swarmbook --version", tmp_path)
        assert VERSION in result.stdout, result
    finally:
        sh(f"docker rmi -f {tag}", tmp_path)


def test_make_release_builds_signed_artifacts_and_a_working_ci_image(tmp_path: Path, docker_engine: Any) -> None:
    clone, dist = tmp_path / "clone", tmp_path / "clone" / "dist"
    key = tmp_path / "key"
    made = sh(f"git clone -q --no-tags {ROOT} {clone} && ssh-keygen -q -t ed25519 -N '' -C maker -f {key}", tmp_path)
    assert made.returncode == 0, made.stderr
    who = {f"GIT_{who}_{what}": "maker" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")}
    # Right after a release, the changelog has no unreleased entries.
    noted = sh("sed -i '/^## Unreleased$/a - A change.' CHANGELOG.md && git commit -qam 'Add a change'", clone, **who)
    assert noted.returncode == 0, noted.stderr
    before = sh("git rev-parse HEAD", clone).stdout

    refused = sh(f"make release VERSION=nothing SIGNING_KEY={key} PYTHON={sys.executable}", clone, **who)
    assert refused.returncode == 2 and "nothing is not a valid version" in refused.stderr, refused
    assert (sh("git rev-parse HEAD; git tag", clone).stdout, dist.exists()) == (before, False)

    done = sh(f"make release VERSION={VERSION} SIGNING_KEY={key}", clone, **who)
    assert done.returncode == 0, done.stdout + done.stderr
    assert sh("git status --porcelain; git log -1 --format=%s; git describe", clone).stdout.splitlines() == [
        f"Release {VERSION}",
        f"v{VERSION}",
    ]
    wheel = f"swarmbook-{VERSION}-py3-none-any.whl"
    names = {
        wheel,
        *(f"swarmbook-{VERSION}{end}" for end in (".tar.gz", ".cdx.json", ".requirements.txt", "-site.tar.gz")),
    }
    assert {file.name for file in dist.iterdir()} == {*names, "SHA256SUMS", "SHA256SUMS.sig"}
    sbom = json.loads((dist / f"swarmbook-{VERSION}.cdx.json").read_text())
    assert sbom["metadata"]["component"]["name"] == "swarmbook" and len(sbom["components"]) > 50

    with zipfile.ZipFile(dist / wheel) as archive:
        assert any(name.endswith("share/man/man1/swarmbook-run.1") for name in archive.namelist())
        assert not [name for name in archive.namelist() if "__pycache__" in name]

    # Run the checks that CONTRIBUTING.md describes for a release.
    check_ci_image(dist, tmp_path, docker_engine)

    (tmp_path / "signers").write_text(f"maker {key.with_suffix('.pub').read_text()}")
    check = f"sha256sum -c SHA256SUMS && ssh-keygen -Y verify -f {tmp_path}/signers -I maker -n file -s SHA256SUMS.sig < SHA256SUMS"
    assert sh(check, dist).returncode == 0
    (dist / wheel).write_bytes(b"another one")
    assert sh(check, dist).returncode != 0

    again = sh(f"make release VERSION={VERSION} SIGNING_KEY={key}", clone, **who)
    assert again.returncode == 2 and f"{VERSION} is released already" in again.stderr, again
