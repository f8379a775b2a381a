"""The release tool's checks and file edits. tests/live/test_release.py makes a real release."""

from pathlib import Path

import pytest

from tools.release import Refused, checked_version, release_changelog, write_version

CHANGELOG = "# Changelog\n\n## Unreleased\n\n### Added\n- A thing.\n\n## 0.1.0 - 2026-01-01\n\n- The first.\n"


@pytest.mark.parametrize(
    ("requested", "current", "tags", "version"),
    [
        ("", "0.1.0", [], "0.1.0"),
        ("0.2", "0.1.0", ["v0.1.0", "vendor"], "0.2"),
        ("1.0.0rc1", "0.1.0", ["v0.9"], "1.0.0rc1"),
    ],
)
def test_a_valid_version_is_accepted(requested: str, current: str, tags: list[str], version: str) -> None:
    assert checked_version(requested, current, tags) == version


@pytest.mark.parametrize(
    ("requested", "tags", "why"),
    [
        ("next", [], "next"),
        ("", ["v0.1.0"], "v0.1.0"),
        ("0.1", ["v0.1.0"], "VERSION="),
        ("0.9", ["v0.1.0", "v0.10.0"], "0.10.0"),
    ],
)
def test_an_invalid_released_or_older_version_is_refused(requested: str, tags: list[str], why: str) -> None:
    with pytest.raises(Refused, match=why):
        checked_version(requested, "0.1.0", tags)


def test_the_unreleased_section_gets_the_version_and_date() -> None:
    changelog = release_changelog(CHANGELOG, "0.2.0", "2026-12-19")
    assert changelog.startswith("# Changelog\n\n## Unreleased\n\n## 0.2.0 - 2026-12-19\n\n### Added\n- A thing.\n")
    with pytest.raises(Refused, match="## Unreleased"):
        release_changelog(changelog, "0.3.0", "2026-12-20")
    with pytest.raises(Refused, match=r"0\.2\.0"):
        release_changelog(changelog, "0.2.0", "2026-12-20")


def test_the_version_is_written_to_every_file_that_contains_it(root: Path, tmp_path: Path) -> None:
    (tmp_path / "swarmbook").mkdir()
    for name in ("pyproject.toml", "swarmbook/__init__.py"):
        (tmp_path / name).write_text((root / name).read_text("utf-8"), "utf-8")
    write_version(tmp_path, "9.8.7", CHANGELOG)
    for name in ("pyproject.toml", "swarmbook/__init__.py"):
        before, after = (at.joinpath(name).read_text("utf-8").splitlines() for at in (root, tmp_path))
        changed = [new for old, new in zip(before, after, strict=True) if old != new]
        assert len(changed) == 1 and changed[0].endswith(' = "9.8.7"')
