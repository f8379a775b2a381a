"""The error catalogue: its entries are well-formed, reproduced by a test, and found by error code."""

import ast
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.base.catalog import CatalogEntry, catalog_entries, code_for_message, find_entry
from swarmbook.base.codes import Code
from swarmbook.base.errors import (
    CommandFailed,
    HostUnreachable,
    LockHeld,
    LoginRefused,
    OutOfOrder,
    ParameterError,
    PlanMismatch,
    SwarmbookError,
    UsageError,
    WorldError,
)
from swarmbook.cli import main
from tests.unit.source import tree_of

FAILURES = {failure.name: failure for failure in catalog_entries()}


def test_the_catalogue_has_at_least_25_well_formed_entries() -> None:
    assert len(FAILURES) >= 25
    for failure in catalog_entries():
        assert re.fullmatch(r"[a-z][a-z-]+[a-z]", failure.name)
        assert failure.title[0].isupper() and not failure.title.endswith(".") and failure.means.endswith(".")
        assert failure.codes and "\n" not in failure.means


@pytest.mark.parametrize("failure", catalog_entries(), ids=FAILURES)
def test_each_catalogue_entry_names_a_test_that_covers_it(failure: CatalogEntry, root: Path) -> None:
    path, _, name = failure.test.partition("::")
    source = (root / path).read_text()
    function = next(
        node for node in tree_of(root / path).body if isinstance(node, ast.FunctionDef) and node.name == name
    )
    lines = source.split("\n")[function.lineno - 1 : function.end_lineno]
    assert f"swarmbook explain {failure.name}" in "\n".join(lines)


def test_an_error_message_includes_its_catalogue_entry() -> None:
    error = HostUnreachable(
        "n1 does not answer over SSH", where="n1 (root@10.0.0.1:22)", seen="timed out", next="swarmbook status PARAMS"
    )
    lines = str(error).splitlines()
    assert [line.split(":")[0].strip() for line in lines[1:]] == ["where", "actual", "means", "next", "more"]
    assert lines[-1].endswith("swarmbook explain host-unreachable")
    assert "means" not in str(WorldError("the moon is in the way"))


def test_no_error_code_belongs_to_two_catalogue_entries() -> None:
    codes = [code for failure in catalog_entries() for code in failure.codes]
    assert len(codes) == len(set(codes)) and all(isinstance(code, Code) for code in codes)


@pytest.mark.parametrize(
    ("error", "name"),
    [
        (OutOfOrder("this is not said in any section"), "out-of-order"),
        (OutOfOrder("run 90 first", code=Code.CLUSTER_STILL_THERE), "cluster-still-there"),
        (LoginRefused("n1"), "login-refused"),
        (ParameterError("wrong"), "parameters-wrong"),
        (LockHeld("n1"), "somebody-works-on-it"),
        (PlanMismatch("n1"), "plan-no-longer-holds"),
        (HostUnreachable("the connection to n1 broke", code=Code.CONNECTION_BROKE), ""),
        (WorldError("does not answer over SSH"), ""),
        (CommandFailed("n1", seen="write /var/lib/docker/x: no space left on device"), "images-do-not-fit"),
        (WorldError("our own sentence: no space left on device"), ""),
    ],
)
def test_a_catalogue_entry_is_found_by_error_code_instead_of_message_text(error: SwarmbookError, name: str) -> None:
    found = find_entry(error.code, error.seen)
    assert (found.name if found else "") == name


def test_docker_engine_messages_are_mapped_to_error_codes() -> None:
    assert code_for_message("ApplyLayer exit status 1: write /x: No space left on device") is Code.DISK_FULL
    assert (
        code_for_message("invalid pool request: Pool overlaps with other one on this address space")
        is Code.SUBNET_TAKEN
    )
    assert code_for_message("") is None and code_for_message("all is well") is None


def test_explain_prints_an_entry_and_suggests_a_close_name() -> None:
    run = CliRunner().invoke
    assert all(name in run(main, ["explain"]).output for name in FAILURES)
    done = run(main, ["explain", "subnet-taken"])
    assert done.exit_code == 0 and FAILURES["subnet-taken"].means in done.output and "overlay_subnet" in done.output
    assert "Follow the `next` line" in run(main, ["explain", "disk-not-empty"]).output
    assert FAILURES["somebody-works-on-it"].title in run(main, ["explain", "lock-held"]).output
    done = run(main, ["explain", "disk-not-emtpy"])
    assert done.exit_code == UsageError.exit_code and "disk-not-empty" in done.output


def test_an_entry_for_another_programs_message_has_a_fix() -> None:
    assert [failure.name for failure in catalog_entries() if failure.foreign and not failure.fix] == []


def test_every_problem_code_of_status_is_explained(root: Path) -> None:
    manual = (root / "docs" / "commands.md").read_text()
    rows = manual.partition("| Layer | Codes |")[2].partition("\n\n")[0].splitlines()[2:]
    codes = [code for row in rows for code in re.findall(r"`([a-z-]+)`", row.split("|")[2])]
    assert len(codes) > 25
    outputs = {code: CliRunner().invoke(main, ["explain", code]).output for code in codes}
    assert [code for code, output in outputs.items() if "\nFix\n" not in output or "`next` line" in output] == []
    for command, code in {
        "swarmbook explain operation-postponed": "operation-postponed",
        "swarmbook explain status-incomplete": "names-not-checked",
        "swarmbook explain scale-unfinished": "scale-unfinished",
        "swarmbook explain engine-unresponsive": "swarm-node-down",
        "swarmbook explain swarm-no-leader": "swarm-no-leader",
        "swarmbook explain service-missing": "node-drained",
        "swarmbook explain consul-no-leader": "consul-agent-failing",
        "swarmbook explain member-impaired": "member-impaired",
        "swarmbook explain settings-differ": "settings-differ",
        "swarmbook explain migration-left-read-only": "migration-moved-back",
    }.items():
        assert CliRunner().invoke(main, command.split()[1:]).output == outputs[code]
