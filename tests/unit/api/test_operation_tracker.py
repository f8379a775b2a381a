"""What each command does to the record of unfinished operations. The tests take the place of the notebooks."""

import shlex
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner

from swarmbook.api import operation_tracker
from swarmbook.api.operation_tracker import OperationTracker
from swarmbook.api.selection import for_command
from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.cli import main
from swarmbook.components.operations import read_operations, requested_operation
from swarmbook.params import Params
from swarmbook.params.without import without_nodes
from swarmbook.phases.rotation.stages import find_advanced
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

from ..folder_hosts import FolderHost, documents_on

NODES = ["sw1", "sw2", "sw3"]


@pytest.fixture
def unfinished(home, node, tmp_path, monkeypatch):
    """Return a function that lists the recorded operations' commands."""
    Cluster("lab").save_nodes([node(name) for name in NODES], "lab")
    documents = documents_on([FolderHost(name, tmp_path / "nodes") for name in NODES])
    monkeypatch.setattr(operation_tracker, "documents_on_responding_nodes", documents)
    monkeypatch.setattr(operation_tracker, "select_nodes", lambda params, numbers: params)
    monkeypatch.setattr(operation_tracker, "settle_restore_target", lambda params, numbers: params)

    def commands():
        with documents(Params()) as opened:
            return [" ".join([entry.command, *entry.arguments]) for entry in read_operations(opened)]

    return commands


def run(command, *, killed_in="", fails_in="", changes=True, off=(), **values):
    """Return the notebooks that the command has started."""
    params = without_nodes(Params(**values), off) if off else Params(**values)
    tracker = OperationTracker(*((params, ["22"]) if command == "roll" else for_command(command, params)))
    tracker.settle()
    tracker.begin()
    completed = []
    for number in tracker.numbers:
        if number == killed_in:
            return [*completed, number]
        if number == fails_in:
            break
        completed.append(number)
        tracker.notebook_completed(number)
    tracker.end(completed, lambda: changes)
    return completed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "values", "own"),
    [("rotate", {"rotate": ["password"]}, "29"), ("replace", {"replace": ["sw3"]}, "23"), ("restore", {}, "27")],
)
def test_a_repeated_command_skips_its_completed_notebook(unfinished, command, values, own):
    assert run(command, killed_in=own, **values) == [own]
    assert own in run(command, killed_in="07", **values)
    assert [entry.split()[0] for entry in unfinished()] == [command]
    assert own not in run(command, **values)
    assert unfinished() == []
    assert own in run(command, **values)


def test_another_rotation_is_refused_until_the_first_has_finished(unfinished):
    run("rotate", rotate=["password"], killed_in="07")
    with raises(
        Code.OPERATION_UNFINISHED, "swarmbook rotate PARAMS password", "swarmbook explain operation-unfinished"
    ):
        run("rotate", rotate=["all"])
    assert unfinished() == ["rotate password"]


@pytest.mark.slow
def test_run_finishes_a_rotation_only_if_its_secrets_were_generated(unfinished, capsys):
    run("rotate", rotate=["all"], killed_in="29")
    run("run")
    assert unfinished() == ["rotate all"] and "swarmbook rotate PARAMS all" in capsys.readouterr().err
    run("rotate", rotate=["all"], killed_in="03")
    run("run", fails_in="07")
    assert unfinished() == ["rotate all"]
    run("run")
    assert unfinished() == []


def test_run_ends_an_incomplete_restore_and_says_so(unfinished, capsys):
    run("restore", restore_to="latest", killed_in="27")
    run("run")
    assert unfinished() == [] and "swarmbook restore PARAMS --to latest" in capsys.readouterr().err


def test_a_replacement_leaves_an_unfinished_roll_alone(unfinished):
    run("roll", roll="system", killed_in="22")
    run("replace", replace=["sw2"])
    assert unfinished() == ["roll system"]


def test_a_request_that_fails_before_its_first_change_leaves_the_record_as_it_was(unfinished):
    run("restore", restore_snapshot="1a2b3c4d", fails_in="27")
    run("restore", restore_to="latest", fails_in="27", changes=False)
    assert unfinished() == ["restore --snapshot 1a2b3c4d"]


def test_a_failed_scale_up_can_be_undone(unfinished):
    run("scale", fails_in="02")
    assert "21" in run("scale")


def test_a_replacement_that_fails_on_its_new_machine_starts_over(unfinished):
    run("replace", replace=["sw3"], fails_in="02")
    assert "23" in run("replace", replace=["sw3"], fails_in="07")
    assert "23" not in run("replace", replace=["sw3"])


def test_a_service_that_is_turned_off_does_not_keep_a_restore_unfinished(unfinished):
    run("restore", with_watch=True, fails_in="24")
    run("run")
    assert unfinished() == []


def test_a_saved_plan_cannot_repeat_a_completed_restore(unfinished):
    run("restore", killed_in="07")
    with raises(Code.OPERATION_UNFINISHED, "swarmbook restore PARAMS"):
        OperationTracker(*for_command("restore", Params(restore_to="0-1-5"))).check_stored_run()


def test_an_early_failure_keeps_what_others_have_recorded_meanwhile(unfinished):
    waiting = OperationTracker(*for_command("restore", Params()))
    waiting.settle()
    run("rotate", rotate=["password"], killed_in="07")
    waiting.begin()
    waiting.end([], lambda: False)
    assert unfinished() == ["rotate password"]


@pytest.mark.slow
@pytest.mark.parametrize("is_second_stage", [False, True])
def test_a_rotation_that_was_killed_in_its_first_notebook_advances_only_once(unfinished, is_second_stage):
    cluster = Cluster("lab")
    cluster.secret("galera-password")
    if is_second_stage:
        cluster.replace_secret("galera-password", secrets.password, keep=True)
    with operation_tracker.documents_on_responding_nodes(Params()) as documents:
        book = SimpleNamespace(cluster=cluster, params=Params(), fleet=documents.hosts.values())
    run("rotate", rotate=["password"], killed_in="29")
    assert find_advanced(book) == set()
    if is_second_stage:
        cluster.delete_previous_secret("galera-password")
    else:
        cluster.replace_secret("galera-password", secrets.password, keep=True)
    run("run")
    run("rotate", rotate=["password"], killed_in="29")
    assert find_advanced(book) == {"password"}


def test_another_database_does_not_finish_a_rotation(unfinished):
    run("rotate", rotate=["password"], killed_in="07")
    run("run", mariadb_cluster_name="shop")
    assert unfinished() == ["rotate password"]


@pytest.mark.slow
def test_what_needs_a_skipped_node_stays_to_do(unfinished):
    run("rotate", rotate=["all"], off=["sw3"])
    run("rotate", rotate=["password"], off=["sw3"])
    run("run")
    assert unfinished() == ["rotate engine swarm gossip-key consul-tokens"]
    run("rotate", rotate=["swarm"])
    assert unfinished() == ["rotate engine gossip-key consul-tokens"]
    run("rotate", rotate=["all"])
    assert unfinished() == []


@pytest.mark.parametrize(
    "line",
    [
        "rotate password engine",
        "rotate password --user etl",
        "rotate all --lost-directory",
        "roll system",
        "scale",
        "replace sw3 sw2",
        "restore --to '2026-11-28 14:03:07' --of other",
        "restore --snapshot 1a2b3c4d",
        "migrate --from a@db.example.com --password env:OLD --stage back --database shop -p migrate_ca=ca.pem",
        "migrate --from a@db.example.com --stage cutover -p migrate_tls=optional",
        "migrate --dump dump.sql --again",
        "standby",
        "standby --take-over lost",
    ],
)
def test_the_printed_command_is_the_same_request(unfinished, home, monkeypatch, line):
    requests = []

    def stop(session):
        requests.append(requested_operation(session.params, session.numbers))
        raise SystemExit(0)

    def type_command(words):
        result = CliRunner().invoke(main, [words[0], "lab.yaml", *words[1:]])
        assert result.exit_code == 0, result.output

    monkeypatch.setattr("swarmbook.api.session.Session.run", stop)
    monkeypatch.chdir(home)
    (home / "lab.yaml").write_text(yaml.safe_dump({"cluster": "lab", "mariadb_users": ["etl"]}))
    type_command(shlex.split(line))
    _, verb, _, *arguments = shlex.split(requests[0].command_line(Params()))
    type_command([verb, *arguments])
    assert requests[0] == requests[1]
