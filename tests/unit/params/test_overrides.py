"""``-p NAME=VALUE``: counts in the place of the file's value, is held to the same schema, and is named where it is wrong."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook.api.results import Run
from swarmbook.base.errors import ParameterError
from swarmbook.cli import main
from swarmbook.model.plan import read_plan
from swarmbook.params import Params, load_params
from swarmbook.providers.lab import provider
from swarmbook.record.evidence import circumstances


@pytest.fixture
def file(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A parameter file in a home with the notebooks, where no engine runs."""
    (home / "notebooks").symlink_to(root / "notebooks")
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    file = home / "lab.yaml"
    file.write_text("cluster: lab\nnodes: [sw1]\nswarm_managers: 1\nwait_timeout: 60\n")
    return file


def cli(*arguments: str) -> tuple[int, str]:
    done = CliRunner().invoke(main, list(arguments))
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


def test_each_type_is_read_from_its_text(file: Path) -> None:
    given = {
        "wait_timeout=90": ("wait_timeout", 90),
        "lab_hourly_cost=0.5": ("lab_hourly_cost", 0.5),
        "with_watch=true": ("with_watch", True),
        "galera_nodes=[sw1]": ("galera_nodes", ["sw1"]),
        "mariadb_version=10.11": ("mariadb_version", "10.11"),  # a text, where a file needs quotes
        "restore_snapshot=12345678": ("restore_snapshot", "12345678"),
        "storage_driver=btrfs": ("storage_driver", "btrfs"),
        "mariadb_settings=[max_connections=300]": ("mariadb_settings", ["max_connections=300"]),
        "on_finish=": ("on_finish", ""),
    }
    params = load_params(file, given=given)
    assert {name: getattr(params, name) for name, _ in given.values()} == dict(given.values())
    assert params.nodes == ["sw1"]  # the file's


def test_the_option_is_named_and_so_are_the_files_lines(file: Path) -> None:
    file.write_text("cluster: lab\nmariadb_port: 70000\nwait_timeout: 1\n")
    with pytest.raises(ParameterError) as caught:
        load_params(
            file, given=["wait_timeout=x", "clutser=lab", "swarm_managers=5", "cluster=a1", "cluster=b1", "nodes=[a"]
        )
    said = str(caught.value)
    for words in (
        "line 2: mariadb_port",
        "-p wait_timeout: input should be a valid integer (seen: 'x')",
        "-p clutser: no such parameter",
        "did you mean cluster?",
        "-p swarm_managers: 5 managers, but 3 nodes",
        "-p cluster: given twice",
        "-p nodes: the value cannot be parsed",
        "6 mistakes",
    ):
        assert words in said, said
    assert "line 3" not in said  # its value does not count


def test_what_may_be_a_secret_is_not_repeated(file: Path) -> None:
    with pytest.raises(ParameterError) as caught:
        load_params(file, given=["mariadb_password=hunter2hunter2", "hunter2hunter2"])
    assert "-p mariadb_password" in str(caught.value) and "-p NAME=VALUE: no value was given" in str(caught.value)
    assert "hunter2" not in str(caught.value)


def test_a_plan_is_held_to_what_it_was_made_with(file: Path, home: Path) -> None:
    made = home / "plan.json"
    assert cli("plan", str(file), "-p", "wait_timeout=90", "--out", str(made))[0] == 0
    assert read_plan(made).parameters["wait_timeout"] == 90
    for more, words in (
        ((), "wait_timeout: was 90, now 60"),
        (("-p", "wait_timeout=91"), "wait_timeout: was 90, now 91"),
        # Of one run alone, so a file that says otherwise is as good; not an option that says so.
        (("-p", "wait_timeout=90", "-p", "recover_member=sw1"), "recover_member: was '', now 'sw1'"),
    ):
        code, said = cli("run", str(file), *more, "--plan", str(made))
        assert code == 2 and "differ from those of the plan" in said and words in said and "-p NAME=VALUE" in said, said
    code, said = cli("run", "-p", "wait_timeout=90", "--plan", str(made))
    assert code == 2 and "-p wait_timeout" in said and "no file was given" in said


def test_a_store_of_runs_has_an_option_of_its_own(file: Path) -> None:
    code, said = cli("run", str(file), "--runs", "s3://one", "-p", "runs_store=s3://two")
    assert code == 2 and "-p runs_store: given twice" in said


def test_run_and_verify_go_by_them(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: list[Params] = []

    class Session:
        def __init__(self, params: Params, *_: Any, **__: Any) -> None:
            seen.append(params)

        def run(self) -> Run:
            return Run(None)

    monkeypatch.setattr("swarmbook.api.functions.Session", Session)
    assert cli("run", str(file), "-p", "wait_timeout=90", "-p", "mariadb_port=3310")[0] == 0
    assert cli("verify", str(file), "--parameter", "wait_timeout=91")[0] == 0
    assert [(params.wait_timeout, params.mariadb_port) for params in seen] == [(90, 3310), (91, 0)]


def test_the_record_has_them_as_they_were_typed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["swarmbook", "run", "lab.yaml", "-p", "galera_nodes=[sw1, sw2]"])
    assert circumstances(tmp_path)["command"] == "swarmbook run lab.yaml -p 'galera_nodes=[sw1, sw2]'"
