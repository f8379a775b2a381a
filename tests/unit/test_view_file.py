"""The last view of a member is brought to the disk, once for each view, and read for the others."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from swarmbook.agent.view import Keeper, last_view


def test_the_file_and_its_name_are_synced_when_it_is_another_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file, synced = tmp_path / "gvwstate.dat", []
    real = os.fsync

    def fsync(opened: int) -> None:
        synced.append(os.readlink(f"/proc/self/fd/{opened}"))
        real(opened)

    monkeypatch.setattr(os, "fsync", fsync)
    keeper = Keeper(file)
    keeper.look()
    assert synced == [], "a member that left cleanly has none"
    for view in ("one", "two"):
        new = tmp_path / "gvwstate.dat.tmp"  # as Galera writes it
        new.write_text(view)
        new.rename(file)
        keeper.look()
        keeper.look()
    assert synced == [str(file), str(tmp_path)] * 2


#: A member that has started once more since the view was formed has another fourth group.
KEPT = """my_uuid: 5d3f01aa-ff1e-11f1-8c03-0a1b2c3d4e5f
#vwbeg
view_id: 3 1b2e77c0-ff1e-11f1-9e10-ffeeddccbbaa 19
bootstrap: 0
member: 1b2e77c0-ff1e-11f1-9e10-ffeeddccbbaa 0
member: 5d3f01aa-ff1e-11f1-8c02-0a1b2c3d4e5f 0
#vwend
"""


@pytest.mark.parametrize(("noted", "seqno"), [("7084\n", 7084), ("-1\n", -1), ("", None), (None, None)])
def test_a_member_finds_itself_in_its_view(tmp_path: Path, noted: str | None, seqno: int | None) -> None:
    (tmp_path / "view").write_text(KEPT)
    if noted is not None:
        (tmp_path / "seqno").write_text(noted)
    own, other = "5d3f01aa-ff1e-11f1-0a1b2c3d4e5f", "1b2e77c0-ff1e-11f1-ffeeddccbbaa"
    found = last_view(tmp_path / "view", tmp_path / "seqno")
    assert found == {"own": own, "number": 19, "members": [other, own], "seqno": seqno}


@pytest.mark.parametrize("left", [None, b"", b"\0" * 200, b"\xff\xfe", KEPT[:60].encode()])
def test_what_a_power_cut_left_of_the_file_is_no_view(tmp_path: Path, left: bytes | None) -> None:
    if left is not None:
        (tmp_path / "view").write_bytes(left)
    assert last_view(tmp_path / "view", tmp_path / "seqno") is None
