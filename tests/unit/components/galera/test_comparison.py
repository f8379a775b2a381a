"""Comparing the members: which differences count, and which member is named."""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.galera.comparison import Comparison
from swarmbook.components.galera.digests import MemberDigests, parse_digests
from swarmbook.components.galera.diverged import diverged_datadir_checks, diverged_datadirs_probe
from swarmbook.ssh.channel import Output
from swarmbook.ssh.probe import Refused

T, V = "table app.t", "trigger app.v"


def attempt(*digests: dict[str, str], ddl: tuple[int, int] = (5, 5), at: int | None = None) -> dict[str, MemberDigests]:
    return {f"sw{n}": MemberDigests(each, *ddl, at) for n, each in enumerate(digests, 1)}


def failures(result: Comparison) -> dict[str, str]:
    return {node: check.seen for node in result.readings if not (check := result.check(node, "schema")).ok}


def test_identical_members_pass_the_first_comparison_even_during_ddl() -> None:
    result = Comparison().add(attempt({T: "a"}, {T: "a"}, ddl=(5, 9)))
    assert result.finished and not failures(result)


def test_a_schema_difference_is_confirmed_by_a_second_attempt_and_reported_for_the_minority() -> None:
    readings = attempt({T: "a", V: "x"}, {T: "b", "event app.e": "x"}, {T: "a", V: "x"})
    first = Comparison().add(readings)
    assert not first.finished
    result = first.add(readings)
    assert failures(result) == {"sw2": "event app.e is extra, table app.t differs, trigger app.v is missing"}
    assert result.check("sw2", "schema").code is Code.MEMBERS_DIFFER


def test_every_member_is_reported_as_different_if_there_is_no_majority() -> None:
    assert failures(Comparison().add(attempt({T: "a"}, {T: "b"}, at=7))).keys() == {"sw1", "sw2"}


def test_a_difference_is_not_confirmed_if_ddl_ran_between_attempts() -> None:
    result = Comparison().add(attempt({T: "a"}, {})).add(attempt({T: "a"}, {}, ddl=(7, 7)))
    assert not result.finished
    assert result.check("sw1", "schema").code is not Code.MEMBERS_DIFFER and T in failures(result)["sw1"]
    result = result.add(attempt({V: "a"}, {}, ddl=(8, 9)))
    assert result.finished and not failures(result), "the table is gone everywhere, and the trigger is new"


def test_a_table_is_read_again_if_concurrent_ddl_made_it_unreadable() -> None:
    result = Comparison().add(attempt({T: "", V: "a"}, {T: "", V: "a"}, ddl=(5, 6), at=7))
    assert (result.finished, result.suspects) == (False, {T})
    check = result.add(attempt({T: ""}, {T: ""}, at=9)).check("sw1", "table contents")
    assert check.code is Code.MEMBERS_DIFFER and T in check.seen and V not in check.seen


@pytest.mark.parametrize(
    "other", [MemberDigests(error="ERROR 2002"), MemberDigests({}, 5, 5, 8)], ids=["error", "other position"]
)
def test_the_comparison_fails_for_a_member_that_could_not_be_compared(other: MemberDigests) -> None:
    result = Comparison().add({**attempt({}, at=7), "sw2": other})
    assert not result.finished and failures(result).keys() == {"sw1", "sw2"}
    assert other.error in failures(result)["sw1"]


def test_the_clients_output_is_parsed() -> None:
    text = '["position", "41"]\n["before", 44]\n["digest", "table app.t", ""]\n["digest", "table app.t", "3:286"]\n'
    cut = Output(1, text + '["dig', "--------------\nSELECT 1\n--------------\n\nERROR 2013 (HY000): Lost connection\n")
    assert parse_digests(cut, "sw1") == MemberDigests({T: "3:286"}, 44, None, 41, "ERROR 2013 (HY000): Lost connection")
    assert parse_digests(replace(cut, stdout=text + '["after", 45]\n'), "sw1") == MemberDigests(
        {T: "3:286"}, 44, 45, 41
    )
    assert parse_digests(Output(0, "", ""), "sw1").error, "empty output is not a complete result"


@pytest.mark.parametrize("text", ["noise", "7", '["digest", "t"]', '["digest", "t", 7]', '["after", -1]', "[[], 1]"])
def test_malformed_client_output_is_rejected(text: str) -> None:
    with pytest.raises(Refused):
        parse_digests(Output(0, f"{text}\n", ""), "sw1")


def test_the_check_fails_for_a_diverged_datadir_or_an_unreadable_folder(tmp_path: Path) -> None:
    def check(folder: Path) -> tuple[bool, str, Code]:
        probe = diverged_datadirs_probe(str(folder))
        result = subprocess.run(["sh", "-c", probe.command], capture_output=True, text=True, check=True)
        (row,) = diverged_datadir_checks(str(folder), {"sw1": probe.answer(result.stdout, "sw1")})
        return row.ok, row.seen, row.code

    (tmp_path / "forks").touch()
    assert check(tmp_path)[:2] == (True, "none")
    (tmp_path / "forked-20261226T102000Z").mkdir()
    assert check(tmp_path) == (False, f"{tmp_path}/forked-20261226T102000Z", Code.DIVERGED_DATA)
    ok, actual, code = check(tmp_path / "absent")
    assert (ok, code) == (False, Code.CHECK_FAILED) and f"{tmp_path}/absent" in actual
