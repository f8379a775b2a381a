"""Approving a plan with a typed word, a digest or --yes, and how the ledger records the approval."""

import hashlib
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from swarmbook import __version__
from swarmbook.api.approval import approve
from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing
from swarmbook.cli import main
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.ledger import FILE, read_chain
from swarmbook.model.plan import Cost, Plan, PlannedStep, read_plan
from swarmbook.params import Params
from swarmbook.phases.planner import notebook_hash
from swarmbook.providers.lab import provider
from swarmbook.record.evidence import RunRecorder
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

ORDER = PlannedStep("01", "machines", (Change("sw1", Action.CREATE, word=Word.ORDER),))
WIPE = PlannedStep("02", "second disk", (Change("sw2", Action.WIPE_DISK, ("/dev/x", "ext4"), Word.DESTROY),))
PLAN = Plan("lab", {}, {"01": "", "02": ""}, (ORDER, WIPE), (Cost("sw1", "a box", 0.25, True),))


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    """Return a function that simulates a user who types the given words at a terminal."""

    def types(*words: str) -> None:
        answers = iter(words)
        monkeypatch.setattr(sys.stdin, "isatty", lambda: True, raising=False)
        monkeypatch.setattr("click.prompt", lambda *_, **__: next(answers))

    return types


def test_typing_the_confirmation_words_approves_a_plan(
    terminal: Callable[..., None], capsys: pytest.CaptureFixture[str]
) -> None:
    terminal("ORDER", " DESTROY ")
    order, wipe = approve(PLAN, yes=False, digest=None)
    assert (order.word, order.how, order.what) == ("ORDER", "typed", ("sw1: machine created",)) and "@" in order.by
    assert (wipe.word, wipe.what) == ("DESTROY", ("sw2: /dev/x wiped (ext4)",))
    output = capsys.readouterr().out
    for words in (
        "will be ordered and charged",
        "sw1: machine created",
        "1 machine, 0.250 an hour",
        "will be permanently removed:",
        "sw2: /dev/x wiped (ext4)",
    ):
        assert words in output


@pytest.mark.parametrize("word", ["", "order", "ORDER it", "CANCEL", "yes"])
def test_a_wrong_confirmation_word_does_not_approve_a_plan(terminal: Callable[..., None], word: str) -> None:
    terminal(word)
    with raises(Code.NOT_CONFIRMED):
        approve(PLAN, yes=False, digest=None)


def test_approval_fails_without_a_terminal() -> None:
    with pytest.raises(ConfirmationMissing) as caught:
        approve(PLAN, yes=False, digest=None)
    assert "--approve" in str(caught.value) and caught.value.exit_code == 2


def test_only_the_matching_digest_approves_a_plan() -> None:
    approvals = approve(PLAN, yes=False, digest=PLAN.digest)
    assert [a.how for a in approvals] == [f"--approve {PLAN.digest}"] * 2
    for digest in (replace(PLAN, cluster="other").digest, "0" * 64, PLAN.digest[:20], ""):
        with raises(Code.APPROVED_ANOTHER_PLAN) as caught:
            approve(PLAN, yes=True, digest=digest)  # --yes does not override a wrong digest
        assert PLAN.digest in str(caught.value)


def test_an_empty_plan_needs_no_approval() -> None:
    assert approve(replace(PLAN, steps=()), yes=False, digest=None) == []


def test_the_ledger_records_the_plan_and_its_approvals(cluster: Cluster, home: Path) -> None:
    folder = home / "run"
    folder.mkdir()
    evidence = RunRecorder(folder, cluster)
    evidence.run_began([], {})
    evidence.record_plan(PLAN, approve(PLAN, yes=True, digest=None))
    _, plan, order, wipe = read_chain((folder / FILE).read_bytes()).events
    assert (plan["event"], plan["digest"], plan["changes"]) == ("plan", PLAN.digest, 2)
    assert (folder / plan["file"]).read_bytes() == PLAN.canonical()
    assert [(e["event"], e["word"], e["how"], e["digest"]) for e in (order, wipe)] == [
        ("approval", w, "--yes", PLAN.digest) for w in ("ORDER", "DESTROY")
    ]
    assert order["what"] == ["sw1: machine created"] and "@" in order["by"]


# -- the command line ----------------------------------------------------------------------------------------------------


@pytest.fixture
def book(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a project with the notebooks and no Docker engine, and return its parameter file."""
    (home / "notebooks").mkdir()
    for notebook in (root / "notebooks").glob("*.ipynb"):
        (home / "notebooks" / notebook.name).write_bytes(notebook.read_bytes())
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    file = home / "lab.yaml"
    file.write_text("cluster: lab\nnodes: [sw1]\nswarm_managers: 1\nlab_hourly_cost: 0.5\n")
    return file


def cli(*arguments: str) -> tuple[int, str]:
    done = CliRunner().invoke(main, list(arguments))
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


def test_the_plan_command_can_print_check_and_save_a_plan(book: Path, home: Path) -> None:
    file = home / "plan.json"
    code, output = cli("plan", str(book), "--out", str(file))
    assert code == 0 and "ORDER" in output and read_plan(file).digest in output
    assert cli("plan", str(book), "--json") == (0, file.read_text())
    assert cli("plan", str(book), "--check")[0] == 1
    assert cli("plan", str(book), "--for", "cancel", "--check")[0] == 0
    assert not (home / "clusters").exists() and not (home / "runs").exists()


def test_a_run_without_approval_changes_nothing(book: Path, home: Path) -> None:
    code, output = cli("run", str(book))
    assert code == 2 and "sw1" in output and "0.500" in output and "swarmbook explain not-confirmed" in output
    code, output = cli("run", str(book), "--approve", "0" * 64)
    assert code == 2 and "swarmbook explain approved-another-plan" in output
    assert not (home / "clusters").exists() and not (home / "runs").exists()


def test_a_saved_plan_that_does_not_match_the_project_is_refused(book: Path, home: Path) -> None:
    file = home / "plan.json"
    cli("plan", str(book), "--out", str(file))

    def refused(*words: str, arguments: tuple[str, ...] = (), approved: bool = False) -> None:
        digest = "sha256:" + hashlib.sha256(file.read_bytes()).hexdigest()
        code, output = cli("run", *arguments, "--plan", str(file), *(("--approve", digest) if approved else ()))
        assert code == 2 and all(word in output for word in words), output

    refused("swarmbook explain record-not-believed", "unsigned", "--approve sha256:")
    refused("swarmbook explain not-confirmed", arguments=(str(book),))
    other = home / "other.yaml"
    other.write_text(book.read_text().replace("0.5", "0.6"))
    refused("lab_hourly_cost", "0.5", "0.6", arguments=(str(other),))
    other.write_text(book.read_text().replace("cluster: lab", "cluster: shop"))
    refused("expected: shop", "actual:   lab", arguments=(str(other),))
    refused("--plan", "--resume", arguments=("--only", "03"))
    params = Params(cluster="lab", nodes=["sw1"], swarm_managers=1).model_dump(exclude={"confirm"})
    Plan("lab", params, {"02": notebook_hash(home, "02")}, (), (), "0.0.1").save(file)
    refused("0.0.1", __version__, approved=True)
    Plan("lab", params, {"02": "another"}, (), (), __version__).save(file)
    refused("02 ", "--out FILE", approved=True)
    Plan("lab", {**params, "swarm_managers": 2}, {}, (), (), __version__).save(file)
    refused("2 managers", "the plan")
    file.write_text("{}")
    refused("KeyError('format')")


def test_ctrl_c_at_the_prompt_exits_with_130(book: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object, **__: object) -> str:
        raise click.Abort

    monkeypatch.setattr("click.prompt", interrupted)
    with CliRunner().isolation():
        monkeypatch.setattr(sys.stdin, "isatty", lambda: True, raising=False)
        with pytest.raises(SystemExit) as ended:
            main(["run", str(book)], prog_name="swarmbook")
    assert ended.value.code == 130
