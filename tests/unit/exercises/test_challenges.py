"""The challenges' data, selection and scoring, and the commands that need no lab."""

import json
import os
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.docker.containers import ExecResult
from swarmbook.exercises import challenge, challenge_lab
from swarmbook.exercises.challenge_lab import Lab, describe_failures
from swarmbook.exercises.incidents import (
    Attempt,
    challenge_for_seed,
    incidents,
    node_checks,
    reset_steps,
    result_checks,
    solved_challenges,
)
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

NODES = ["sw1", "sw2", "sw3"]
PARAMS = Params(nodes=NODES)
CLOUD = "provider: softlayer\nnodes: [sw1, sw2, sw3]\nsl_domain: example.com"
UP, DOWN = [Check("sw1", "x", "", "", True)], [Check("sw1", "x", "", "", False)]


def started(name: str = "full-disk", seed: int | None = None) -> Attempt:
    return Attempt(name, seed, NODES, 1500, 90.0, started=100.0, orders=["a", "b", "c"])


@pytest.fixture
def book(node) -> Book:
    cluster = Cluster("lab")
    cluster.save_nodes([node(name, id=f"id-{name}") for name in NODES], "lab")
    return Book("", PARAMS, cluster=cluster)


def test_seeds_are_reproducible_and_cover_all_ten_challenges() -> None:
    assert len(incidents()) == 10
    assert {challenge_for_seed(seed) for seed in range(100)} == set(incidents())
    assert Attempt.new(None, 0, NODES, 1500, 1.0) == Attempt.new(None, 0, NODES, 1500, 1.0)
    unnamed = Attempt.new(None, None, NODES, 1500, 1.0)
    assert (
        unnamed.seed is not None and unnamed.name == challenge_for_seed(unnamed.seed) and sorted(unnamed.nodes) == NODES
    )


@pytest.mark.parametrize(("name", "seed"), [("fire", None), ("full-disk", 1)])
def test_an_invalid_challenge_selection_lists_the_valid_names(name: str, seed: int | None) -> None:
    with pytest.raises(UsageError, match="lost-quorum"):
        Attempt.new(name, seed, NODES, 1500, 1.0)


@pytest.mark.parametrize("name", incidents())
def test_the_texts_and_scripts_of_every_challenge_are_well_formed(name: str) -> None:
    attempt = started(name)
    incident = attempt.incident
    assert name not in incident.symptom and len(incident.hints) == 3
    for text in (incident.symptom, incident.debrief, *incident.hints):
        assert "@{" not in attempt.fill_placeholders(text, PARAMS)
    for step in (*incident.inject, *incident.solution, *reset_steps("machines"), *reset_steps("members")):
        if "do" in step:
            assert callable(getattr(Lab, step["do"]))
            continue
        (kind,) = step.keys() - {"at"}
        assert kind in ("run", "until")
        script = attempt.fill_placeholders(step[kind], PARAMS, attempt.hosts(step["at"], PARAMS)[0])
        subprocess.run(["sh", "-n", "-c", script], check=True)


def by_name(checks: list[Check]) -> dict[str, tuple[str, bool]]:
    return {check.name: (check.seen, check.ok) for check in checks}


@pytest.mark.parametrize(
    ("service", "found", "lost", "solved"),
    [
        (UP, ["abc", "abcz"], "0 of 3", True),
        (UP, ["abc", "ab", "b"], "2 of 3", False),
        (UP, [""], "3 of 3", False),
        (UP, [], "unknown", False),
        (DOWN, ["abc"], "0 of 3", False),
        ([], ["abc"], "0 of 3", False),
    ],
)
def test_a_challenge_is_solved_only_if_the_service_is_back_and_no_commit_is_lost(
    service: list[Check], found: list[str], lost: str, solved: bool
) -> None:
    attempt = started()
    checks = result_checks(attempt, service, [set(ids) for ids in found], 225.0)
    assert by_name(checks)["acknowledged commits lost"] == (lost, lost == "0 of 3")
    assert all(check.ok for check in checks) == solved == bool(attempt.solved)


def test_solving_a_challenge_stops_the_timer_and_reveals_its_name() -> None:
    attempt = started(challenge_for_seed(4), 4)
    assert by_name(result_checks(attempt, DOWN, [], 110.0))["challenge"][0] == "seed 4"
    result_checks(attempt, UP, [set("abc")], 225.0)
    later = by_name(result_checks(attempt, UP, [set("abc")], 999.0))
    assert (later["challenge"][0], later["time taken"][0]) == (challenge_for_seed(4), "2 min 5 s")


def test_hints_come_one_at_a_time_and_an_early_debrief_is_recorded(book: Book) -> None:
    started("drained-node", 7).save(book.cluster.folder)
    assert "seed 7" in challenge.symptom(book) and "drain" not in challenge.symptom(book)
    assert [challenge.hint(book).count("Hint ") for _ in range(4)] == [1, 2, 3, 3]
    assert "On sw1:\n  docker node update --availability active sw1" in challenge.debrief(book)
    attempt = Attempt.load(book.cluster.folder)
    assert attempt is not None and (attempt.hints, attempt.spoiled) == (3, True)


def test_the_command_repeats_the_symptom_and_prints_hints_as_json(book: Book, home: Path) -> None:
    started("drained-node", 7).save(book.cluster.folder)
    (home / "p.yaml").write_text("cluster: lab\nnodes: [sw1, sw2, sw3]\n")
    command = ["challenge", str(home / "p.yaml")]
    assert challenge.symptom(book) in CliRunner().invoke(main, command).stdout
    printed = json.loads(CliRunner().invoke(main, [*command, "--hint", "--json"]).stdout)
    assert printed["challenge"] == "seed 7" and printed["text"].startswith("Hint 1 of 3")


def test_hints_and_the_debrief_are_not_counted_once_a_challenge_is_solved(book: Book) -> None:
    attempt = started()
    attempt.solved = 200.0
    attempt.save(book.cluster.folder)
    assert "Hint 3 of 3" in challenge.hint(book) and "full-disk" in challenge.debrief(book)
    assert Attempt.load(book.cluster.folder) == attempt


def test_the_error_for_a_missing_unfinished_or_damaged_attempt_suggests_a_command(book: Book) -> None:
    with pytest.raises(UsageError, match=r"swarmbook challenge \S+$"):
        challenge.hint(book)
    Attempt.new("full-disk", None, NODES, 1500, 1.0).save(book.cluster.folder)
    with pytest.raises(UsageError, match="--reset"):
        challenge.hint(book)
    with raises(Code.USAGE, "full-disk", "--check"):
        challenge.start(book, "held-lock")
    (book.cluster.folder / "challenge.json").write_text("[]")
    with pytest.raises(WorldError, match="--reset"):
        challenge.hint(book)


def test_nodes_that_are_not_lab_machines_are_refused(book: Book, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(challenge_lab, "machines_of", lambda _: SimpleNamespace(all=lambda: []))
    with raises(Code.CLUSTER_NOT_THERE):
        challenge.start(book, "full-disk")


def test_the_probe_reports_state_disk_and_packet_loss(
    book: Book, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = {
        "docker": r"printf 'wsrep_cluster_size\t2\nwsrep_cluster_status\tPrimary\nwsrep_local_state_comment\tSynced\n'",
        "df": r"printf 'Avail\n   47\n'",
        "ping": 'case "$*" in *"-s 1472 "*) exit 1 ;; esac',
    }
    for name, script in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    def run(_: str, command: list[str]) -> ExecResult:
        done = subprocess.run(command, env={"PATH": f"{tmp_path}:{os.defpath}"}, capture_output=True, text=True)
        return ExecResult(done.returncode, done.stdout + done.stderr)

    monkeypatch.setattr(challenge_lab, "machines_of", lambda _: SimpleNamespace(all=lambda: book.nodes, run=run))
    checks = by_name(Lab(book, started()).node_checks())
    seen, ok = checks.pop("packets of 1500 bytes")
    assert not ok and "sw1 sw2 sw3" in seen
    assert checks == {
        "Galera member": ("Synced, Primary, cluster size 2", False),
        "free disk space": ("47 MiB", False),
    }


def test_node_checks_pass_only_if_the_probe_output_is_complete() -> None:
    status = "wsrep_cluster_size\t3\nwsrep_cluster_status\tPrimary\nwsrep_local_state_comment\tSynced\n"
    assert describe_failures(node_checks("sw1", f"{status}free_mb 9000\ndropped\n", 3, 1500)) == ""
    assert "running" in describe_failures(node_checks("sw1", "free_mb 9000\ndropped\n", 3, 1500))
    assert "respond" in describe_failures(node_checks("sw1", status, 3, 1500))


@pytest.mark.parametrize(
    ("params", "options", "message"),
    [
        (CLOUD, "--seed 1", "explain drill-needs-lab"),
        (CLOUD, "--reset --yes", "explain drill-needs-lab"),
        ("nodes: [sw1]\nswarm_managers: 1", "", "explain drill-needs-lab"),
        ("nodes: [sw1, sw2, sw3]", "--hint --check", "swarmbook challenge --help"),
        ("nodes: [sw1, sw2, sw3]", "--wait", "swarmbook challenge --help"),
        ("nodes: [sw1, sw2, sw3]", "--seed 0", "swarmbook run"),
    ],
)
def test_the_challenge_command_refuses_invalid_use_before_changing_anything(
    home: Path, params: str, options: str, message: str
) -> None:
    home.mkdir(exist_ok=True)
    (home / "p.yaml").write_text(f"cluster: lab\n{params}\n")
    done = CliRunner().invoke(main, ["challenge", str(home / "p.yaml"), *options.split()])
    assert done.exit_code == 2 and message in done.output and "next:" in done.output


def test_random_challenges_do_not_repeat_until_all_are_solved(tmp_path: Path) -> None:
    names = []
    for _ in range(len(incidents()) + 1):
        attempt = Attempt.new(None, None, ["sw1", "sw2", "sw3"], 1500, 1.0, solved_challenges(tmp_path))
        attempt.solved = 2.0
        attempt.save(tmp_path)
        names.append(attempt.name)
    assert sorted(names[:-1]) == sorted(incidents())
