"""Resuming a run: what is read from its ledger, and when the ledger is refused."""

import json
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.cli import main
from swarmbook.model.ledger import FILE, Ledger, read_chain
from swarmbook.model.record import Link
from swarmbook.model.results import NotebookJob, NotebookRecord
from swarmbook.params import Params
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.resume import ResumableRun, read_run_to_resume
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

Recorded = Callable[..., Path]
PARAMETERS = Params(nodes=["sw1", "sw2"], swarm_managers=1).model_dump(exclude={"confirm"})


@pytest.fixture
def killed(cluster: Cluster, home: Path) -> Callable[..., Path]:
    """Return a factory for killed runs. Each run stops in the first notebook that is not in ``completed``."""

    def make(numbers: list[str], completed: list[str], name: str = "killed", parameters: Any = None) -> Path:
        folder = home / "runs" / "lab" / name
        folder.mkdir(parents=True)
        evidence = RunRecorder(folder, cluster)
        chapters = [NotebookJob(home / "none.ipynb", {}, number, f"n{number}") for number in numbers]
        evidence.run_began(chapters, parameters or PARAMETERS)
        for chapter in chapters:
            evidence.notebook_began(chapter)
            if chapter.number not in completed:
                break
            evidence.notebook_ended(NotebookRecord(chapter.number, chapter.name, "completed"))
        return folder

    return make


@pytest.mark.parametrize("value", ["x" * 5000, {"queries": ["x" * 5000]}], ids=["text", "nested"])
def test_a_value_that_an_earlier_release_truncated_is_not_resumed(killed, monkeypatch, value):
    assert read_run_to_resume(killed(["01"], [], "exact", {"sql": value})).parameters["sql"] == value

    monkeypatch.setattr("swarmbook.record.evidence.exact_parts", lambda value: [])
    with pytest.raises(UsageError) as refused:
        read_run_to_resume(killed(["01"], [], "released", {"sql": value, "limit": 3}))
    assert refused.value.seen == "sql"


def test_a_value_that_only_looks_truncated_is_resumed(killed):
    parameters = {"log": "a\n... 12 characters left out ...\nz"}
    assert read_run_to_resume(killed(["01"], [], parameters=parameters)).parameters == parameters


def test_the_record_of_a_killed_run_can_be_loaded_for_resuming(killed: Callable[..., Path]) -> None:
    folder = killed(["01", "02", "03", "04"], ["01", "02"])
    parent = read_run_to_resume(folder)
    assert (parent.run, parent.cluster, parent.status, parent.chapters) == (
        "killed",
        "lab",
        "running",
        ("01", "02", "03", "04"),
    )
    assert parent.completed == {"01", "02"}
    assert parent.notebooks_to_run() == ["01", "02", "03", "04"], "completed notebooks are verified again"
    assert parent.parameters == json.loads(json.dumps(PARAMETERS))
    assert parent.link() == Link("killed", "running", read_chain((folder / FILE).read_bytes()).head)


def test_a_finished_run_is_read(cluster: Cluster, recorded: Recorded) -> None:
    failed = read_run_to_resume(recorded(cluster, "two", status="failed"))
    assert (failed.status, failed.chapters, failed.completed) == ("failed", ("02", "05"), frozenset())
    done = read_run_to_resume(recorded(cluster))
    assert (done.status, done.completed, done.notebooks_to_run()) == ("completed", {"02", "05"}, ["02", "05"])


def test_a_completed_teardown_is_not_repeated(killed: Callable[..., Path]) -> None:
    """Repeating a completed teardown would destroy what the run built afterwards."""
    assert read_run_to_resume(killed(["90", "03", "04"], ["90", "03"], "a")).notebooks_to_run() == ["03", "04"]
    assert read_run_to_resume(killed(["90", "03", "04"], [], "b")).notebooks_to_run() == ["90", "03", "04"]
    for number in ("90", "91"):
        with raises(Code.USAGE, "runs/lab/c9", "swarmbook run"):
            read_run_to_resume(killed([number], [number], f"c{number}")).notebooks_to_run()


def test_an_invalid_run_cannot_be_resumed(killed: Callable[..., Path], home: Path) -> None:
    folder = killed(["01", "02"], ["01"])
    path = folder / FILE
    raw = path.read_bytes()

    def refused(*words: str, at: Path = folder) -> None:
        with pytest.raises(UsageError) as caught:
            read_run_to_resume(at)
        assert all(word in str(caught.value) for word in words), str(caught.value)
        assert caught.value.exit_code == 2

    refused("nowhere", "ledger.jsonl", at=home / "nowhere")
    path.write_bytes(b"")
    refused("killed/ledger.jsonl", "swarmbook audit")
    path.write_bytes(raw.replace(b'"status":"completed"', b'"status":"failed"'))
    refused("line 3", "swarmbook audit")
    path.write_bytes(raw.split(b"\n", 1)[0].replace(b'"format":2', b'"format":3') + b"\n")
    refused("format 3")
    path.unlink()
    Ledger(folder).append("run", format=1, run="killed", cluster="lab")
    refused(str(folder), "notebooks", "swarmbook audit")
    # A newer format may contain unknown events.
    path.write_bytes(raw.split(b"\n", 1)[0].replace(b'"format":2', b'"format":3') + b'\n{"event":"dream"}\n')
    refused("format 3")
    # A partial last line from a killed run is tolerated.
    path.write_bytes(raw + b'{"event":"comm')
    assert read_run_to_resume(folder).completed == {"01"}


def test_a_ledger_modified_after_sealing_is_refused(cluster: Cluster, recorded: Recorded) -> None:
    folder = recorded(cluster)
    path = folder / FILE
    raw = path.read_bytes()
    path.write_bytes(b"".join(raw.splitlines(keepends=True)[:-2]))
    for command in (["run", "--resume", str(folder)], ["diff", str(folder), str(folder)]):
        code, output = cli(*command)
        assert code == 2 and "one/ledger.jsonl" in output and "swarmbook audit" in output, output
    path.write_bytes(raw)
    assert cli("diff", str(folder), str(folder))[0] == 0
    (folder / "manifest.json").write_text("{")
    assert cli("diff", str(folder), str(folder))[0] == 2


def cli(*arguments: str) -> tuple[int, str]:
    done = CliRunner().invoke(main, list(arguments))
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


def test_resume_refuses_conflicting_parameters_and_options(killed: Callable[..., Path], home: Path) -> None:
    folder = killed(["01", "02"], ["01"])
    file = home / "params.yaml"
    for text, words in (
        (
            "cluster: other\nnodes: [sw1, sw2]\nswarm_managers: 1\n",
            ("expected: other", "actual:   lab"),
        ),
        (
            "nodes: [sw1, sw2]\nswarm_managers: 1\nmariadb_port: 3310\n",
            ("mariadb_port", "was 0", "3310"),
        ),
    ):
        file.write_text(text)
        code, output = cli("run", str(file), "--resume", str(folder))
        assert code == 2 and all(word in output for word in words), output
    for options in (["--from", "02"], ["--only", "02"], ["--plan", "x"]):
        code, output = cli("run", "--resume", str(folder), *options)
        assert code == 2 and "--resume" in output, output
    code, output = cli("run")
    assert code == 2 and "--plan FILE" in output and "--resume RUN" in output
    odd = killed(["01"], [], "odd", {**PARAMETERS, "swarm_managers": 2})
    code, output = cli("run", "--resume", str(odd))
    assert code == 2 and "swarm_managers: 2 managers" in output and "runs/lab/odd" in output


def test_a_resuming_run_stores_a_link_to_the_run_that_it_resumes(
    killed: Callable[..., Path], cluster: Cluster, home: Path
) -> None:
    parent = read_run_to_resume(killed(["01", "02"], ["01"]))
    folder = home / "runs" / "lab" / "again"
    folder.mkdir()
    evidence = RunRecorder(folder, cluster, None, parent)
    evidence.run_began([NotebookJob(home / "none.ipynb", {}, "01", "a", already_completed=True)], PARAMETERS)
    evidence.notebook_ended(NotebookRecord("01", "a", "completed", proof="drifted"))
    run, chapter = read_chain((folder / FILE).read_bytes()).events
    assert run["parent"] == asdict(parent.link())
    assert (chapter["status"], chapter["proof"]) == ("completed", "drifted")
    assert isinstance(parent, ResumableRun)
