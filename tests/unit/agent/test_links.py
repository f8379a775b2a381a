"""Detecting that another member's server has exited, from its closed connection."""

import sys
from pathlib import Path

import pytest

from swarmbook.agent.links import Links, parse_connections

# A TCP table with two Galera links, a listener, a closed connection to the agent, and a pending connection.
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
    """A fake /proc in which the server (PID 90) has a few open files."""
    (tmp_path / "pid").write_text("90\n")
    (tmp_path / "net").mkdir()
    (tmp_path / "net" / "tcp").write_text(TABLE)
    files = tmp_path / "90" / "fd"
    files.mkdir(parents=True)
    for number, target in enumerate(("/dev/null", "socket:[6054168]", "socket:[6047077]", "socket:[1]")):
        (files / str(number)).symlink_to(target)
    return Links(tmp_path / "pid", tmp_path)


def test_incoming_and_outgoing_connections_both_count_as_links_to_a_member() -> None:
    assert parse_connections(TABLE) == {B: "socket:[6054168]", C: "socket:[6047077]"}


def test_the_tcp_table_is_reread_only_after_a_socket_is_closed(links: Links, tmp_path: Path) -> None:
    table, file = tmp_path / "net" / "tcp", tmp_path / "90" / "fd" / "2"
    assert not links.any_closed([B, C])
    table.write_text(TABLE.replace("1000C80A:11D7 01", "1000C80A:11D7 02"))
    assert not links.any_closed([B, C]), "nothing was closed"
    file.unlink()
    assert links.any_closed([B, C])
    assert links.any_closed([B, C]), "the link stays broken until the member leaves the group"
    table.write_text(TABLE)
    file.symlink_to("socket:[6047077]")
    assert not links.any_closed([B, C]), "the connection is back"
    file.unlink()
    table.write_text("")
    assert links.any_closed([B, C])
    assert not links.any_closed([]), "no other member remains"


def test_a_member_that_was_never_connected_is_not_reported_as_a_broken_link(links: Links) -> None:
    assert not links.any_closed([B, C, "10.200.0.99", ""])


def test_no_link_is_reported_as_broken_after_the_local_server_exits(links: Links, tmp_path: Path) -> None:
    (tmp_path / "pid").unlink()
    assert not links.any_closed([B, C])
