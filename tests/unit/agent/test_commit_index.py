"""The commit index, which maps each second to the last transaction committed before that second."""

import os
from pathlib import Path
from typing import cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.client import Client
from swarmbook.agent.commit_index import UNLOGGED_FILE, Index, sample
from swarmbook.model.archive import clocks_disagree, index_text, last_seqno_before, read_index

UUID = "a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef"
STATUS = ["wsrep_cluster_state_uuid", UUID]


def recorded(folder: Path) -> bytes:
    return b"".join(file.read_bytes() for file in sorted(folder.glob(f"{UUID}.*")))


class Server:
    def __init__(self, *rows: list[str]) -> None:
        self.rows = list(rows)

    def query(self, *_: str, timeout_s: float) -> list[list[str]]:
        return self.rows


def test_the_samples_of_an_idle_member_share_one_index_line(tmp_path: Path) -> None:
    index = Index(tmp_path)
    for second in range(100, 200):
        index.add(UUID, 5, second + 0.8, second + 0.81, 86400)
    assert recorded(tmp_path).split() == [b"101", b"200", b"5"]


def test_the_index_covers_an_outage_only_if_nothing_was_committed_during_it(tmp_path: Path) -> None:
    for second, number in ((100, 5), (200, 5), (300, 6)):
        Index(tmp_path).add(UUID, number, second + 0.8, second + 0.81, 86400)
    index = read_index(recorded(tmp_path))
    assert [last_seqno_before(index, second) for second in (100, 150, 201, 250, 301)] == [None, 5, 5, None, 6]


def test_an_index_line_left_incomplete_by_a_power_cut_is_ignored(tmp_path: Path) -> None:
    (tmp_path / f"{UUID}.0").write_bytes(b"100 101 4")
    Index(tmp_path).add(UUID, 55, 200.8, 200.9, 86400)
    assert read_index(recorded(tmp_path)) == {55: (201, 201)}


def test_index_files_expire_with_the_binary_logs(tmp_path: Path) -> None:
    for name, to_json in ((f"{UUID}.1", 7000), (f"{UUID}.20", 75_000), (UNLOGGED_FILE, 7000)):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (to_json, to_json))
    Index(tmp_path).add(UUID, 5, 100_000, 100_000, 86400)
    assert {file.name for file in tmp_path.iterdir()} == {f"{UUID}.20", f"{UUID}.27", UNLOGGED_FILE}


@pytest.mark.parametrize(
    ("rows", "numbers"),
    [
        ([["at", "1", "7", "17-7-99,7-7-12", "86400"], STATUS], [12]),
        ([["at", "1", "7", "", "86400"], STATUS], []),
        ([["ERROR 1047 (08S01) at line 3: WSREP has not yet prepared node"], STATUS], []),
        ([["ERROR 1231"], ["at", "1", "7", "7-7-12", "86400"], STATUS], []),
        ([["at", "1", "7", "7-7-12", "86400"], ["wsrep_cluster_state_uuid", ""]], []),
    ],
)
def test_only_a_successful_causal_read_is_recorded(tmp_path: Path, rows: list[list[str]], numbers: list[int]) -> None:
    assert sample(cast("Client", Server(*rows)), Index(tmp_path))
    assert [int(line.split()[2]) for line in recorded(tmp_path).splitlines()] == numbers


def test_a_marker_file_records_that_binary_logging_is_off(tmp_path: Path) -> None:
    temporary = Server(["at", "0", "0", "", "0"], ["wsrep_cluster_state_uuid", ""])
    assert sample(cast("Client", temporary), Index(tmp_path)) and not list(tmp_path.iterdir())
    assert not sample(cast("Client", Server(["at", "0", "0", "", "0"], STATUS)), Index(tmp_path))
    assert [file.name for file in tmp_path.iterdir()] == [UNLOGGED_FILE]


SAMPLES = st.lists(st.tuples(st.floats(0, 20), st.floats(0, 4), st.floats(0, 1)), max_size=25)


@given(st.lists(st.floats(0, 25), max_size=20), st.lists(SAMPLES, min_size=1, max_size=3))
def test_the_index_never_gives_a_wrong_seqno_however_slowly_the_members_sample(
    tmp_path_factory: pytest.TempPathFactory, commits: list[float], members: list[list[tuple[float, float, float]]]
) -> None:
    def committed(when: float) -> int:
        return sum(commit < when for commit in commits)

    text = b""
    for samples in members:
        writer, free = Index(tmp_path_factory.mktemp("index")), 0.0
        for began, took, share in sorted(samples):
            if began >= free:
                free = began + took
                writer.add(UUID, committed(began + took * share), began, free, 86400)
        text += recorded(writer.folder)
    index = read_index(index_text(read_index(text)))
    for second in range(27):
        number = last_seqno_before(index, second)
        assert number is None or committed(second - 1) <= number <= committed(second)
        assert not clocks_disagree(index, second)
