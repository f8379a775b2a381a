"""The CI templates match their schemas, use existing commands and approve the right plan."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

import click
import pytest
import yaml
from click.testing import CliRunner

from swarmbook.api.session import Session
from swarmbook.cli import main
from swarmbook.providers.lab import provider

TEMPLATES = {"github.yml": "vendor.github-workflows", "gitlab.yml": "vendor.gitlab-ci"}


def check(schema: str, file: Path) -> dict[str, Any]:
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", schema, "-o", "json", str(file)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)  # type: ignore[no-any-return]


@pytest.mark.long
@pytest.mark.parametrize(("name", "schema"), TEMPLATES.items())
def test_a_template_matches_the_schema_of_its_service(root: Path, tmp_path: Path, name: str, schema: str) -> None:
    file = root / "docs" / "ci" / name
    found = check(schema, file)
    assert found["status"] == "ok", found["errors"]
    wrong = yaml.safe_load(file.read_text())
    wrong.get("jobs", wrong)["plan"]["environment"] = ["no", "list"]
    (tmp_path / name).write_text(yaml.safe_dump(wrong))
    assert check(schema, tmp_path / name)["status"] == "fail"


def commands(folder: Path) -> list[tuple[str, list[str]]]:
    """Return every swarmbook command in the templates, split into words."""
    return [
        (file.name, shlex.split(re.split(r" \| |'", line)[0]))
        for file in sorted(folder.iterdir())
        for line in re.findall(r"^[^#\n]*?\bswarmbook ([a-z]+ [^\n]*\$[^\n]*)", file.read_text(), re.MULTILINE)
    ]


def test_the_commands_in_the_templates_are_valid(root: Path) -> None:
    found = commands(root / "docs" / "ci")
    assert sorted((name, words[0]) for name, words in found) == [
        *(("airflow_dag.py", name) for name in ("backup", "plan", "verify")),
        *((name, command) for name in TEMPLATES for command in ("plan", "run", "verify")),
    ]
    for _, words in found:
        name, command, rest = main.resolve_command(click.Context(main), words)
        assert command is not None
        command.make_context(name, rest)  # raises on an unknown option or argument
    with pytest.raises(click.UsageError):
        main.commands["verify"].make_context("verify", ["$PARAMS", "--quit"])


def test_the_airflow_dag_compiles(root: Path) -> None:
    file = root / "docs" / "ci" / "airflow_dag.py"
    compile(file.read_text(), str(file), "exec")


@pytest.mark.slow
def test_the_digest_of_a_plan_approves_the_run(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (home / "notebooks").symlink_to(root / "notebooks")
    (home / "shop.yaml").write_text("cluster: shop\nnodes: [sw1]\nswarm_managers: 1\nlab_hourly_cost: 0.5\n")
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    monkeypatch.chdir(home)
    executions: list[Any] = []

    def execute(self: Session, cluster: Any, **arguments: Any) -> None:
        executions.append((arguments["plan"], arguments["approvals"]))
        raise SystemExit(0)

    monkeypatch.setattr(Session, "_execute", execute)
    run = CliRunner().invoke
    digest = run(main, ["plan", "shop.yaml"]).output.partition("digest ")[2].split()[0]
    assert run(main, ["run", "shop.yaml", "--approve", digest]).exit_code == 0
    ((plan, approvals),) = executions
    assert plan.digest == digest and approvals[0].how == f"--approve {digest}"
    (home / "shop.yaml").write_text("cluster: shop\nnodes: [sw1, sw2]\nswarm_managers: 1\nlab_hourly_cost: 0.5\n")
    assert run(main, ["run", "shop.yaml", "--approve", digest]).exit_code == 2 and len(executions) == 1
