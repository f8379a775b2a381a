"""``swarmbook use`` runs a sample application on three nodes, including through a failover."""

import json
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from swarmbook.record.reader import read_record

from .conftest import Lab, Running
from .writer import ask

pytestmark = pytest.mark.long
NODES = ["u1", "u2", "u3"]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    # Covers both routes: the writer through a published port, and the readers through SSH.
    return make_lab(NODES, lab_disk_gb=8, mariadb_port=3306, endpoint_writer_port=3307)


def journals(lab: Lab) -> Path:
    """Return the journal folder of the most recently started application."""
    return max((path for path in (lab.home / "use" / lab.name).glob("*/")), key=lambda path: path.stat().st_ctime_ns)


def wait_for_commits(lab: Lab, running: Running, more: int = 50) -> None:
    """Wait until ``more`` further commits have been acknowledged."""

    def count() -> int:
        folder = lab.home / "use" / lab.name
        return sum(path.read_text().count('"acknowledged"') for path in folder.glob("*/writer-*.jsonl"))

    before = count()
    running.until(lambda: count() >= before + more, pause=0.1)


def writer(lab: Lab) -> str:
    """Return the writer's node, or an empty string if there is no writer."""
    rows = lab.book("status", "--json").json
    return next((row["node"] for row in rows if row["galera"].endswith("writer")), "")


def tables(lab: Lab) -> list[tuple[Any, ...]]:
    return ask(lab, NODES[0], "SHOW TABLES LIKE 'swarmbook%%'")


def test_the_application_and_the_drills_require_an_endpoint(lab: Lab) -> None:
    lab.book("use").refused(2, "no machines", "swarmbook run ")
    lab.ensure_built()
    for command in ("use", "drill"):
        lab.book(command).refused(2, "the endpoint is not deployed", "set with_endpoint: true")
    lab.book("run", "--only", "09").expect(2, "the endpoint is not deployed", "set with_endpoint: true")


def test_the_application_survives_a_killed_writer(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--only", "20").expect(0)
    first = writer(lab)
    running = lab.start("use", "--seconds", "25", "--json")
    wait_for_commits(lab, running)
    lab.machine(first).sh(
        f"docker kill $(docker ps -q --filter label=com.docker.swarm.service.name=galera_{first} | head -n 1)"
    )
    wait_for_commits(lab, running)
    done = running.wait().expect(0)
    found = json.loads(done.out[done.out.index("{\n") :])
    assert found["holds"] and found["acknowledged"] > 100 and not found["wrong"], done
    members = [each["member"] for each in found["writers"]]
    assert members[0] == f"galera-{first}" and len(set(members)) > 1, "the application must continue on another writer"
    assert found["gap_s"] > 0.5, "a killed writer must cause a pause"
    checked = {row["host"] for row in found["checks"]}
    assert checked == {"application", *(f"galera-{node}" for node in NODES)}, "the restarted member must be checked too"
    assert len(list((lab.home / found["journals"]).glob("writer-*.jsonl"))) == 4
    assert not tables(lab), "the tables must be removed at the end"


def test_ctrl_c_stops_the_application_with_a_report(lab: Lab) -> None:
    lab.ensure_built()
    running = lab.start("use", "--seconds", "600", "--keep")
    wait_for_commits(lab, running)
    lab.book("use").refused(3, "already running on cluster", "one instance at a time")
    done = running.send(signal.SIGINT).expect(
        0, "commits acknowledged", "longest time without a commit", "stale reads", "each once", "Journals: use/"
    )
    assert "FAILED" not in done.out
    assert len(tables(lab)) == 2, "--keep must leave the tables"
    secret = lab.secret("galera-password")
    assert secret not in done.output
    assert not any(secret in path.read_text() for path in journals(lab).iterdir())


def test_the_notebook_plots_the_commits(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--only", "09", use_seconds=4).expect(0, "09 use_it", "Verify the committed data")
    folder = lab.runs[-1]
    assert "commits per second" in (folder / "use.svg").read_text()
    assert json.loads((folder / "use.json").read_text())["acknowledged"] > 0
    assert not tables(lab), "the kept tables must be replaced and then removed"
    checks = [
        event
        for event in map(json.loads, (folder / "ledger.jsonl").read_text().splitlines())
        if event["event"] == "check"
    ]
    assert any(check["name"] == "acknowledged commits present" and check["ok"] for check in checks)
    assert not any(command.text.startswith("docker kill") for command in read_record(folder).commands)


def test_nbval_checks_the_lab_that_the_environment_names(lab: Lab) -> None:
    lab.ensure_built()
    command = [sys.executable, "-m", "pytest", "-c", "/dev/null", "-p", "no:cacheprovider", "--nbval-lax"]
    lab.call([*command, "notebooks/08_verify_galera.ipynb"], env={"SWARMBOOK_PARAMS": lab.file()}).expect(0)
