"""Under make, suggested commands name the program by its path."""

import pytest
from click.testing import CliRunner

from swarmbook.base import hints
from swarmbook.cli import main


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('eval "$(swarmbook env sw1)"', 'eval "$(bin/swarmbook env sw1)"'),
        ("swarmbook --debug run x", "bin/swarmbook --debug run x"),
        ("swarmbook runs notebooks", "swarmbook runs notebooks"),
        ("/opt/swarmbook run", "/opt/swarmbook run"),
    ],
)
def test_only_commands_get_the_path(monkeypatch, text, expected):
    monkeypatch.setattr(hints, "_program", "bin/swarmbook")
    monkeypatch.setattr(hints, "_commands", ["env", "run"])
    assert hints.insert_program(text) == expected


def test_the_path_comes_from_the_environment():
    command = ["explain", "refused-program"]
    assert "bin/swarmbook" in CliRunner().invoke(main, command, env={"SWARMBOOK_PROGRAM": "bin/swarmbook"}).output
    assert "bin/swarmbook" not in CliRunner().invoke(main, command).output
