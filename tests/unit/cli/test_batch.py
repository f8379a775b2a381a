"""What a batch refuses before it starts, and how its plans are approved together or individually."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.model.plan import read_plan
from swarmbook.providers.lab import provider
from swarmbook.runner.batch import Job, Outcome

ONE = "nodes: [sw1]\nswarm_managers: 1\nlab_hourly_cost: 0.5\n"


@pytest.fixture
def started(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """Record the jobs that would run, each with its approved plan."""
    (home / "notebooks").symlink_to(root / "notebooks")
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    monkeypatch.chdir(home)
    for name in ("shop", "blog"):
        (home / f"{name}.yaml").write_text(f"cluster: {name}\n{ONE}")
    (home / "free.yaml").write_text("cluster: free\n")
    recorded: list[dict[str, Any]] = []

    def run(jobs: Sequence[Job], at_once: int, tell: Any) -> list[Outcome]:
        for job in jobs:
            options = dict(zip(job.arguments, job.arguments[1:]))
            plan = read_plan(Path(options["--plan"])) if "--plan" in options else None
            recorded.append(
                {"cluster": job.cluster, "words": job.arguments, "plan": plan, "approve": options.get("--approve")}
            )
        return [
            Outcome(job.cluster, 0, 1.0, json.dumps({"changes": 7, "folder": f"runs/{job.cluster}/x"})) for job in jobs
        ]

    monkeypatch.setattr("swarmbook.cli.batch.run_jobs", run)
    return recorded


def cli(*arguments: str) -> tuple[int, str]:
    done = CliRunner().invoke(main, ["batch", *arguments])
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


def test_nothing_runs_if_a_parameter_file_is_invalid(home: Path, started: list[dict[str, Any]]) -> None:
    (home / "twin.yaml").write_text("cluster: shop\n")
    code, output = cli("shop.yaml", "free.yaml", "twin.yaml")
    assert code == 2 and "shop.yaml, twin.yaml" in output
    (home / "odd.yaml").write_text("cluster: odd\nclutser: x\n")
    code, output = cli("shop.yaml", "odd.yaml", "none.yaml")
    assert code == 2 and "odd.yaml" in output and "line 2: clutser" in output and "none.yaml" in output
    assert started == []


def test_one_digest_approves_all_plans(started: list[dict[str, Any]]) -> None:
    code, output = cli("shop.yaml", "blog.yaml", "free.yaml")
    assert code == 2 and "1.000" in output and "shop sw1:" in output and "blog sw1:" in output and started == []
    digest = output.partition("digest ")[2].split()[0]
    # This digest covers the plans of the clusters shop and blog.
    assert cli("shop.yaml", "free.yaml", "--approve", digest)[0] == 2 and started == []
    code, output = cli("shop.yaml", "blog.yaml", "free.yaml", "--approve", digest)
    assert code == 0 and [job["cluster"] for job in started] == ["shop", "blog", "free"]
    for job in started[:2]:  # each job receives the displayed plan and its digest, so it does not prompt again
        assert job["plan"].partial and job["plan"].cluster == job["cluster"] and job["approve"] == job["plan"].digest
    assert started[2]["plan"] is None
    assert "shop" in output and "runs/blog/x" in output and "completed" in output


def test_the_digest_of_one_plan_approves_only_that_cluster(started: list[dict[str, Any]]) -> None:
    plan = json.loads(CliRunner().invoke(main, ["plan", "shop.yaml", "--json"]).output)
    assert plan["cluster"] == "shop"
    output = CliRunner().invoke(main, ["plan", "shop.yaml"]).output
    digest = output.partition("digest ")[2].split()[0]
    code, output = cli("shop.yaml", "blog.yaml", "--approve", digest)
    assert code == 2 and [job["cluster"] for job in started] == ["shop"]
    assert "blog" in output and "NOT" not in output.partition("blog")[0] and "--approve sha256:" in output


def test_overrides_and_yes_apply_to_all_clusters(started: list[dict[str, Any]]) -> None:
    assert cli("shop.yaml", "free.yaml", "-p", "wait_timeout=90", "--yes")[0] == 0
    assert started[0]["plan"].parameters["wait_timeout"] == 90
    assert all(job["words"][2:4] == ("-p", "wait_timeout=90") for job in started)


def test_the_run_command_accepts_the_arguments_of_a_job(
    started: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Pass each job's arguments to the real command, and stop just before the notebooks start."""
    from swarmbook.api.session import Session

    reached: list[Any] = []

    def execute(self: Session, cluster: Any, **arguments: Any) -> None:
        reached.append((self, arguments["plan"], arguments["approvals"]))
        raise SystemExit(0)

    monkeypatch.setattr(Session, "_execute", execute)

    def run(jobs: Sequence[Job], at_once: int, tell: Any) -> list[Outcome]:
        for job in jobs:
            CliRunner().invoke(main, list(job.arguments))
        return [Outcome(job.cluster, 0, 1.0) for job in jobs]

    monkeypatch.setattr("swarmbook.cli.batch.run_jobs", run)
    assert cli("shop.yaml", "free.yaml", "--yes")[0] == 0
    (shop, plan, approvals), (free, no_plan, no_approvals) = reached
    assert shop.params.cluster == "shop" and plan.partial and approvals[0].how.startswith("--approve sha256:")
    assert free.params.cluster == "free" and no_plan is None and no_approvals == []
