"""A member whose server has ended is noticed by the connection that it had."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from swarmbook.agent.links import Links, connected

# As a member's kernel said it, beside a listener, a client of the agent's that has gone, and a connection that is being tried.
TABLE = """\
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   2: 0800C80A:11D7 00000000:0000 0A 00000000:00000000 00:00000000 00000000   999        0 6026613 1 0000000013ea6070 100 0 0 10 0
  10: 0800C80A:11D7 1200C80A:C9E1 01 00000000:00000000 00:00000000 00000000   999        0 6054168 3 00000000e6b91728 22 4 1 148 -1
  17: 0800C80A:23F0 1200C80A:CF86 06 00000000:00000000 03:00000069 00000000     0        0 0 3 00000000800e03f3
  18: 0800C80A:C795 1000C80A:11D7 01 00000000:00000000 00:00000000 00000000   999        0 6047077 3 00000000be6e624f 20 4 1 152 -1
  19: 0800C80A:C796 1400C80A:11D7 02 00000000:00000000 00:00000000 00000000   999        0 6047078 3 00000000be6e624f 20 4 1 152 -1
"""
B, C = "10.200.0.18", "10.200.0.16"

pytestmark = pytest.mark.skipif(sys.byteorder == "big", reason="the table is one of a little-endian machine")


@pytest.fixture
def links(tmp_path: Path) -> Links:
    """The kernel's folder with a server, process 90, that has a few files open."""
    (tmp_path / "pid").write_text("90\n")
    (tmp_path / "net").mkdir()
    (tmp_path / "net" / "tcp").write_text(TABLE)
    files = tmp_path / "90" / "fd"
    files.mkdir(parents=True)
    for number, to in enumerate(("/dev/null", "socket:[6054168]", "socket:[6047077]", "socket:[1]")):
        (files / str(number)).symlink_to(to)
    return Links(tmp_path / "pid", tmp_path)


def test_either_end_may_have_connected() -> None:
    assert connected(TABLE) == {B: "socket:[6054168]", C: "socket:[6047077]"}


def test_the_table_is_read_again_only_when_a_file_is_closed(links: Links, tmp_path: Path) -> None:
    table, file = tmp_path / "net" / "tcp", tmp_path / "90" / "fd" / "2"
    assert not links.broken([B, C])
    table.write_text(TABLE.replace("1000C80A:11D7 01", "1000C80A:11D7 02"))
    assert not links.broken([B, C]), "nothing was closed"
    file.unlink()
    assert links.broken([B, C])
    assert links.broken([B, C]), "until the group has let go of it"
    table.write_text(TABLE)
    file.symlink_to("socket:[6047077]")
    assert not links.broken([B, C]), "it was connected again"
    file.unlink()
    table.write_text("")
    assert links.broken([B, C])
    assert not links.broken([]), "no one is left"


def test_who_was_never_connected_is_not_missed(links: Links) -> None:
    assert not links.broken([B, C, "10.200.0.99", ""])


def test_a_server_that_has_just_ended_says_nothing(links: Links, tmp_path: Path) -> None:
    (tmp_path / "pid").unlink()
    assert not links.broken([B, C])
