"""``-p NAME=VALUE`` overrides the file's value, is validated by the same schema, and is named in errors."""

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
from swarmbook.record.evidence import run_context


@pytest.fixture
def file(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a parameter file in a home that has the notebooks but no Docker Engine."""
    (home / "notebooks").symlink_to(root / "notebooks")
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    file = home / "lab.yaml"
    file.write_text("cluster: lab\nnodes: [sw1]\nswarm_managers: 1\nwait_timeout: 60\n")
    return file


def cli(*arguments: str) -> tuple[int, str]:
    result = CliRunner().invoke(main, list(arguments))
    assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
    return result.exit_code, result.output


def test_an_override_is_converted_to_the_type_of_its_parameter(file: Path) -> None:
    given = {
        "wait_timeout=90": ("wait_timeout", 90),
        "lab_hourly_cost=0.5": ("lab_hourly_cost", 0.5),
        "with_watch=true": ("with_watch", True),
        "galera_nodes=[sw1]": ("galera_nodes", ["sw1"]),
        # The value stays a string, although a YAML file would need quotes for that.
        "mariadb_version=10.11": ("mariadb_version", "10.11"),
        "restore_snapshot=12345678": ("restore_snapshot", "12345678"),
        "storage_driver=btrfs": ("storage_driver", "btrfs"),
        "mariadb_settings=[max_connections=300]": ("mariadb_settings", ["max_connections=300"]),
        "on_finish=": ("on_finish", ""),
    }
    params = load_params(file, given=given)
    assert {name: getattr(params, name) for name, _ in given.values()} == dict(given.values())
    assert params.nodes == ["sw1"]  # from the file


def test_errors_name_the_option_or_the_line_in_the_file(file: Path) -> None:
    file.write_text("cluster: lab\nmariadb_port: 70000\nwait_timeout: 1\n")
    with pytest.raises(ParameterError) as caught:
        load_params(
            file, given=["wait_timeout=x", "clutser=lab", "swarm_managers=5", "cluster=a1", "cluster=b1", "nodes=[a"]
        )
    output = str(caught.value)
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
        assert words in output, output
    assert "line 3" not in output  # the option overrides the value on line 3 of the file


def test_a_possible_secret_is_not_echoed(file: Path) -> None:
    with pytest.raises(ParameterError) as caught:
        load_params(file, given=["mariadb_password=hunter2hunter2", "hunter2hunter2"])
    assert "-p mariadb_password" in str(caught.value) and "-p NAME=VALUE:" in str(caught.value)
    assert "hunter2" not in str(caught.value)


def test_a_plan_requires_the_overrides_that_it_was_made_with(file: Path, home: Path) -> None:
    plan_file = home / "plan.json"
    assert cli("plan", str(file), "-p", "wait_timeout=90", "--out", str(plan_file))[0] == 0
    assert read_plan(plan_file).parameters["wait_timeout"] == 90
    for options, words in (
        ((), "wait_timeout: was 90, now 60"),
        (("-p", "wait_timeout=91"), "wait_timeout: was 90, now 91"),
        # A per-run parameter must match the plan only if it is given with -p. A value in the file is not compared.
        (("-p", "wait_timeout=90", "-p", "recover_member=sw1"), "recover_member: was '', now 'sw1'"),
    ):
        code, output = cli("run", str(file), *options, "--plan", str(plan_file))
        assert code == 2 and words in output and "-p NAME=VALUE" in output, output
    code, output = cli("run", "-p", "wait_timeout=90", "--plan", str(plan_file))
    assert code == 2 and "-p wait_timeout" in output and "swarmbook run params/lab.yaml -p" in output


def test_combining_the_runs_option_with_an_override_of_runs_store_is_refused(file: Path) -> None:
    code, output = cli("run", str(file), "--runs", "s3://one", "-p", "runs_store=s3://two")
    assert code == 2 and "-p runs_store:" in output


def test_run_and_verify_use_the_overrides(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    received: list[Params] = []

    class Session:
        def __init__(self, params: Params, *_: Any, **__: Any) -> None:
            received.append(params)

        def run(self) -> Run:
            return Run(None)

    monkeypatch.setattr("swarmbook.api.functions.Session", Session)
    assert cli("run", str(file), "-p", "wait_timeout=90", "-p", "mariadb_port=3310")[0] == 0
    assert cli("verify", str(file), "--parameter", "wait_timeout=91")[0] == 0
    assert [(params.wait_timeout, params.mariadb_port) for params in received] == [(90, 3310), (91, 0)]


def test_the_record_contains_the_overrides_as_typed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["swarmbook", "run", "lab.yaml", "-p", "galera_nodes=[sw1, sw2]"])
    assert run_context(tmp_path)["command"] == "swarmbook run lab.yaml -p 'galera_nodes=[sw1, sw2]'"
