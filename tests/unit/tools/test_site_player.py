"""The site installs the pinned asciinema player through npm. These tests replace npm with a script."""

import hashlib
import io
import tarfile
from pathlib import Path

import pytest

from tools.site import player


@pytest.fixture
def npm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only program on PATH: an npm that delivers a small package with the pinned digest."""
    archive = tmp_path / f"asciinema-player-{player.VERSION}.tgz"
    with tarfile.open(archive, "w:gz") as package:
        for name in [*player.FILES, "package/README.md"]:
            member = tarfile.TarInfo(name)
            member.size = len(name)
            package.addfile(member, io.BytesIO(name.encode()))
    monkeypatch.setattr(player, "DIGEST", hashlib.sha256(archive.read_bytes()).hexdigest())
    program = tmp_path / "bin" / "npm"
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\n/bin/cp '{archive}' .\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(program.parent))
    return program


def test_the_player_is_downloaded_once(npm: Path, tmp_path: Path) -> None:
    player.install(tmp_path / "cache", tmp_path / "first")
    npm.unlink()
    player.install(tmp_path / "cache", tmp_path / "second")
    for site in ("first", "second"):
        installed = {path.read_text(): path.name for path in (tmp_path / site).iterdir()}
        assert installed == player.FILES


def test_a_missing_npm_is_reported_with_the_fix(npm: Path, tmp_path: Path) -> None:
    npm.unlink()
    with pytest.raises(player.PlayerError, match="apt-get install npm"):
        player.install(tmp_path / "cache", tmp_path / "static")


def test_a_failed_download_shows_the_error_of_npm(npm: Path, tmp_path: Path) -> None:
    npm.write_text("#!/bin/sh\necho ENOTFOUND >&2\nexit 1\n")
    with pytest.raises(player.PlayerError, match="ENOTFOUND"):
        player.install(tmp_path / "cache", tmp_path / "static")


def test_a_player_archive_with_the_wrong_checksum_is_refused(
    npm: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(player, "DIGEST", "0" * 64)
    with pytest.raises(player.PlayerError, match="SHA-256"):
        player.install(tmp_path / "cache", tmp_path / "static")
    assert not (tmp_path / "static").exists() and not list((tmp_path / "cache").iterdir())
