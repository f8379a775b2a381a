"""Each task of the hard-way exercise fails at first, explains a typical mistake, and passes with its solution."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from .conftest import Lab, until
from .kernel import Session, opened
from .test_notebook_commands import NODES, run_script

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES)
    lab.book("run", "--to", "02").expect(0)
    return lab


@pytest.fixture(scope="module")
def notebook(lab: Lab) -> Iterator[Session]:
    with opened(lab, "exercises/hard_way.ipynb") as notebook:
        for id in ("parameters", "open", "prepare"):
            notebook.run(id).passed()
        yield notebook


def answer(lab: Lab, notebook: Session, task: str, right: str = "", wrong: str = "") -> None:
    """Enter the notebook's solution for a task, optionally with a mistake."""
    (solution,) = notebook.boxes(f"{task}-solution")
    assert right in solution
    run_script(lab, solution.replace(right, wrong, 1)).expect(0)


def eventually(notebook: Session, task: str, advice: str = "") -> None:
    """Repeat a task's check until it passes or, if ``advice`` is given, until its error contains that text."""
    errors = []

    def checked() -> bool:
        errors.append(notebook.run(task).error)
        return advice in errors[-1] if advice else not errors[-1]

    until(checked, timeout=150, pause=1, why=lambda: errors[-1] or "the check passed")


def test_running_the_prepare_cell_again_changes_nothing(notebook: Session) -> None:
    assert [step["changes"] for step in notebook.run("prepare").passed().steps] == [[], [], []]


def test_the_swarm_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("swarm").failed("On sw1, create a swarm")
    answer(lab, notebook, "swarm", "-q manager", "-q worker")
    notebook.run("swarm").failed("docker node promote sw2")
    for node in reversed(NODES):
        lab.machine(node).sh("docker swarm leave --force")
    answer(lab, notebook, "swarm")
    eventually(notebook, "swarm")


def test_the_consul_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("consul").failed("On sw1, start a container named consul")
    answer(lab, notebook, "consul", " -retry-join $FIRST", "")
    notebook.run("consul").failed("-retry-join")
    for node in NODES:
        lab.machine(node).sh("docker rm -f consul")
    answer(lab, notebook, "consul")
    eventually(notebook, "consul")


def test_the_overlay_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("overlay").failed("create a network named backend")
    manager = lab.machine("sw1")
    manager.sh("docker network create --driver overlay backend")
    notebook.run("overlay").failed("--attachable")
    manager.sh("docker network rm backend")
    until(lambda: manager.try_sh("docker network inspect backend")[0], pause=0.5)
    answer(lab, notebook, "overlay")
    eventually(notebook, "overlay")


def test_the_bootstrap_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("bootstrap").failed("start a container named db1")
    answer(lab, notebook, "bootstrap", " --wsrep-new-cluster", "")
    notebook.run("bootstrap").failed("Without --wsrep-new-cluster")
    notebook.execute('hard_way.discard(book, "sw1")').passed()
    answer(lab, notebook, "bootstrap")
    eventually(notebook, "bootstrap")


def test_the_join_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("join").failed("start a container named db2")
    answer(lab, notebook, "join", "localhost/galera", "localhost/galera --wsrep-new-cluster")
    eventually(notebook, "join", "db2 has bootstrapped a second cluster")
    notebook.execute('hard_way.discard(book, "sw2")').passed()
    lab.machine("sw1").sh("docker exec db1 mariadb -e 'CREATE DATABASE transferred'")
    answer(lab, notebook, "join")
    eventually(notebook, "join")
    assert "transferred" in lab.machine("sw2").sh("docker exec db2 mariadb -e 'SHOW DATABASES'")
