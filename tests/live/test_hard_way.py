"""Each task of the hard-way exercise fails at first, explains a typical mistake, and passes with its solution."""

import os
import pty
import select
import subprocess
from collections.abc import Callable, Iterator

import pytest

from .conftest import LABEL, Lab, Machine, program, until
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


@pytest.fixture
def laptop(lab: Lab) -> Iterator[Machine]:
    """A container on the lab's network with a Docker Engine of its own. It stands in for the learner's computer."""
    api = lab.docker.api
    node = lab.machine("sw1").inspect()
    name = f"swarmbook-{lab.name}-laptop"
    # Take a node's privileges, but none of its volumes or ports.
    host_config = node["HostConfig"] | {"Binds": None, "Mounts": None, "PortBindings": None}
    host_config["NetworkMode"] = f"swarmbook-{lab.name}"
    api.create_container(
        node["Image"],
        ["dockerd", "--storage-driver", "vfs", "--bridge", "none", "--iptables=false"],
        name=name,
        hostname="laptop",
        labels={LABEL: lab.name},
        host_config=host_config,
    )
    try:
        api.start(name)
        machine = Machine(lab.docker, name)
        run_until_success(machine, "docker info")
        yield machine
    finally:
        api.remove_container(name, force=True, v=True)


def run_until_success(machine: Machine, command: str) -> None:
    until(lambda: machine.try_sh(command)[0] == 0, timeout=90, pause=1, why=lambda: machine.try_sh(command)[1])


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


def test_a_node_terminal_names_the_node_in_its_prompt_and_title(lab: Lab) -> None:
    terminal, device = pty.openpty()
    output = bytearray()

    def shows(text: bytes) -> bool:
        if select.select([terminal], [], [], 0.2)[0]:
            output.extend(os.read(terminal, 4096))
        return text in output

    process = subprocess.Popen(
        [*program("swarmbook"), "ssh", "sw2"],
        cwd=lab.home,
        env=lab.env | {"TERM": "xterm"},
        stdin=device,
        stdout=device,
        stderr=device,
    )
    try:
        # The notebook tells the learner to look for this label.
        until(lambda: shows(b"[lab node sw2]"), timeout=60, why=lambda: repr(output))
        assert b"\x1b]0;lab node sw2\x07" in output
        output.clear()
        os.write(terminal, b"exit 7\n")
        until(lambda: shows(b"\x1b]0;this computer\x07"), timeout=60, why=lambda: repr(output))
        assert process.wait(60) == 7
    finally:
        process.kill()
        process.wait()
        os.close(terminal)
        os.close(device)


def test_the_swarm_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("swarm").failed("On sw1, create a swarm")
    answer(lab, notebook, "swarm", "-q manager", "-q worker")
    notebook.run("swarm").failed("docker node promote sw2")
    for node in reversed(NODES):
        lab.machine(node).sh("docker swarm leave --force")
    answer(lab, notebook, "swarm")
    eventually(notebook, "swarm")


@pytest.mark.parametrize("role", ["worker", "manager"])
def test_the_printed_repair_removes_a_stray_machine(lab: Lab, notebook: Session, laptop: Machine, role: str) -> None:
    manager = lab.machine("sw1")
    token = manager.sh(f"docker swarm join-token -q {role}")
    address = manager.sh("docker info --format '{{.Swarm.NodeAddr}}'")
    laptop.sh(f"docker swarm join --token {token} {address}:2377")
    id = laptop.sh("docker info --format '{{.Swarm.NodeID}}'")
    listed = "^laptop Reachable$" if role == "manager" else "^laptop $"
    run_until_success(manager, f"docker node ls --format '{{{{.Hostname}}}} {{{{.ManagerStatus}}}}' | grep '{listed}'")

    repair = [(laptop, "docker swarm leave"), (manager, f"docker node rm --force {id}")]
    if role == "manager":
        repair.insert(0, (manager, f"docker node demote {id}"))
    notebook.run("swarm").failed("laptop", *(command for _, command in repair))
    for machine, command in repair:
        # A demotion takes effect a moment after its command has returned.
        run_until_success(machine, command)
    eventually(notebook, "swarm")


def test_the_consul_task_can_be_solved(lab: Lab, notebook: Session) -> None:
    notebook.run("consul").failed("On sw1, start a container named consul")
    answer(lab, notebook, "consul", " -retry-join $FIRST", "")
    notebook.run("consul").failed("-retry-join")
    for node in NODES:
        lab.machine(node).sh("docker rm -f consul")
    answer(lab, notebook, "consul")
    eventually(notebook, "consul")


def test_the_consul_check_waits_for_agents_that_started_before_their_peer(lab: Lab, notebook: Session) -> None:
    for node in NODES:
        lab.machine(node).sh("docker rm -f consul")
    answer(lab, notebook, "consul", "sw1 sw2 sw3", "sw2 sw3")
    for node in ("sw2", "sw3"):
        run_until_success(lab.machine(node), "docker logs consul 2>&1 | grep 'will retry'")
    answer(lab, notebook, "consul", "sw1 sw2 sw3", "sw1")
    _, members = lab.machine("sw1").try_sh("docker exec consul consul members")
    assert members.count("alive") < len(NODES), "the agents joined before the check started"
    notebook.run("consul").passed()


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
