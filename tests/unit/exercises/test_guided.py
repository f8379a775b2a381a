"""The checks in the exercise notebooks that can be tested without a lab."""

import json
import re
import subprocess
from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook import Book, SwarmbookError
from swarmbook.base.codes import Code
from swarmbook.base.wait import wait_for
from swarmbook.exercises import experiments, hard_way
from swarmbook.params import Params
from swarmbook.params.user_notebooks import read_user_notebook
from swarmbook.ssh.channel import Output
from swarmbook.ssh.hosts import ChangeRefused
from swarmbook.testing.errors import raises
from tests.unit.doubles import Fleet

NOTEBOOKS = Path(__file__).parents[3] / "notebooks" / "exercises"
EXPERIMENTS = ["conflict", "stale_read", "quorum", "state_transfer", "flow_control"]


def lab(answers: dict[str, str], **params: Any) -> Book:
    """Return a book with fake nodes.

    ``answers`` maps regular expressions to outputs. The first expression that matches ``NODE COMMAND`` gives the
    command's output. A command without a match fails.
    """

    def host(name: str) -> Any:
        def run(command: str, **_: Any) -> Output:
            found = [text for pattern, text in answers.items() if re.search(pattern, f"{name} {command}")]
            return Output(0, found[0], "") if found else Output(1, "", "no such object")

        return SimpleNamespace(name=name, run=run)

    book = Book("", Params(**params))
    book._fleet = Fleet({name: host(name) for name in book.params.nodes})  # type: ignore[assignment]
    return book


def manager(id: str) -> str:
    return json.dumps({"LocalNodeState": "active", "ControlAvailable": True, "Cluster": {"ID": id}})


def status(uuid: str, size: int) -> str:
    values = {
        "cluster_status": "Primary",
        "local_state_comment": "Synced",
        "cluster_state_uuid": uuid,
        "cluster_size": size,
    }
    return "\n".join(f"wsrep_{name}\t{value}" for name, value in values.items())


def swarm_node(hostname: str, id: str, manager_status: str = "Reachable") -> str:
    """Return a line of ``docker node ls --format '{{json .}}'``."""
    return json.dumps({"Hostname": hostname, "ID": id, "ManagerStatus": manager_status}) + "\n"


class Clock:
    """Simulated time. ``on_tick`` is called after each pause."""

    def __init__(self) -> None:
        self.now = 0.0
        self.on_tick: Callable[[], None] = lambda: None

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.on_tick()


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(hard_way, "wait_for", partial(wait_for, clock=lambda: clock.now, sleep=clock.sleep))
    return clock


LAB_NODES = swarm_node("sw1", "id1", "Leader") + swarm_node("sw2", "id2") + swarm_node("sw3", "id3")
SERVER = "sw1  10.0.0.1:8301  alive  server  1.8.7  2  dc1  <all>\n"
SOLVED = {
    "docker info": manager("one"),
    "node ls": LAB_NODES,
    "container inspect": "running",
    "consul members": "Node  Address  Status  Type\n" + 3 * SERVER,
    "list-peers": "Node  ID  Address  State\nsw1  a  10.0.0.1:8300  leader",
    "network inspect": "overlay true",
    "network=backend": "0123456789ab",
    "SHOW STATUS": status("one", 2),
}


@pytest.mark.parametrize("task", hard_way.HINTS)
def test_a_task_fails_until_it_is_solved(task: str) -> None:
    check = getattr(hard_way, task)
    with pytest.raises(SwarmbookError, match=rf'hard_way.hint\("{task}"\)'):
        check(lab({}))
    assert check(lab(SOLVED)).frame.ok.all()


@pytest.mark.parametrize(
    ("task", "mistake", "advice"),
    [
        ("swarm", {"sw2 docker info": '{"LocalNodeState": "active"}'}, "docker node promote sw2"),
        ("swarm", {"sw3 docker info": manager("two")}, "docker swarm leave --force"),
        ("consul", {"sw1.*consul members": SERVER}, "-retry-join"),
        ("consul", {"sw1.*list-peers": ""}, "-bootstrap-expect 3"),
        ("consul", {"sw2.*container inspect": "exited"}, "docker logs consul"),
        ("overlay", {"sw1.*network inspect": "overlay false"}, "--attachable"),
        ("overlay", {"sw1.*network inspect": "bridge false"}, "--driver overlay"),
        ("overlay", {"sw3.*network=backend": ""}, "sw3"),
        ("bootstrap", {"db1 mariadb": ""}, "--wsrep-new-cluster"),
        ("bootstrap", {"db1 mariadb": "wsrep_cluster_status\tDisconnected"}, "wsrep_on"),
        ("join", {"db2 mariadb": status("two", 1)}, "gcomm://"),
    ],
)
def test_a_mistake_gets_specific_advice(task: str, mistake: dict[str, str], advice: str) -> None:
    with pytest.raises(SwarmbookError) as error:
        getattr(hard_way, task)(lab(mistake | SOLVED))
    assert advice in str(error.value.next)


@pytest.mark.parametrize(
    ("manager_status", "repair"),
    [
        ("", ["docker swarm leave", "docker node rm --force id9"]),
        ("Reachable", ["docker node demote id9", "docker swarm leave", "docker node rm --force id9"]),
    ],
)
@pytest.mark.parametrize("sw3", [manager("one"), '{"LocalNodeState": "inactive"}'])
def test_a_stray_machine_in_the_swarm_gets_its_repair(manager_status: str, repair: list[str], sw3: str) -> None:
    answers = {"sw3 docker info": sw3} | SOLVED | {"node ls": LAB_NODES + swarm_node("laptop", "id9", manager_status)}
    with raises(Code.CHECK_FAILED, "laptop") as error:
        hard_way.swarm(lab(answers))
    assert re.findall(r"docker \w+ (?:demote|leave|rm).*", str(error.value.next)) == repair


@pytest.mark.parametrize(
    "entry",
    [swarm_node("sw2", "old", ""), swarm_node("sw4", "id4", ""), swarm_node("", "id3", "")],
    ids=["left and joined again", "fourth node", "no hostname yet"],
)
def test_a_lab_node_is_not_a_stray_machine(entry: str) -> None:
    sw3 = json.dumps(json.loads(manager("one")) | {"NodeID": "id3"})
    answers = {"sw3 docker info": sw3} | SOLVED | {"node ls": LAB_NODES + entry}
    assert hard_way.swarm(lab(answers, nodes=["sw1", "sw2", "sw3", "sw4"])).frame.ok.all()


def test_the_swarm_check_fails_if_it_cannot_list_the_nodes() -> None:
    with raises(Code.CHECK_FAILED, "docker node ls"):
        hard_way.swarm(lab(SOLVED | {"node ls": ""}))


def test_the_consul_check_waits_for_the_next_attempt_to_join(clock: Clock) -> None:
    answers = SOLVED | {"consul members": SERVER, "list-peers": ""}

    def join_and_elect() -> None:
        if clock.now >= 30:
            answers["consul members"] = SOLVED["consul members"]
        if clock.now >= 40:
            answers["list-peers"] = SOLVED["list-peers"]

    clock.on_tick = join_and_elect
    assert hard_way.consul(lab(answers)).frame.ok.all()
    assert 40 <= clock.now < 45


@pytest.mark.parametrize(("wait_timeout", "waited"), [(10, 10), (300, 45), (600, 90)])
def test_the_consul_check_waits_at_most_for_the_timeout(clock: Clock, wait_timeout: int, waited: int) -> None:
    with raises(Code.CHECK_FAILED, "-retry-join") as error:
        hard_way.consul(lab(SOLVED | {"consul members": SERVER}, wait_timeout=wait_timeout))
    assert clock.now == waited
    assert ("wait_timeout" in str(error.value.next)) == (waited < 45)


@pytest.mark.parametrize("state", ["", "exited"])
def test_the_consul_check_reports_a_container_that_is_not_running_at_once(clock: Clock, state: str) -> None:
    answers = {"sw3.*container inspect": state} | SOLVED | {"consul members": 2 * SERVER}
    with raises(Code.CHECK_FAILED) as error:
        hard_way.consul(lab(answers))
    assert error.value.where == "sw3"
    assert clock.now == 0


def test_hints_come_one_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    shown: list[str] = []
    monkeypatch.setattr(hard_way, "display", lambda data, raw: shown.append(data["text/plain"]))
    monkeypatch.setattr(hard_way, "_hints_shown", Counter())
    for _ in range(4):
        hard_way.hint("join")
    assert [text.count("Hint ") for text in shown] == [1, 2, 3, 3] and shown[3] != shown[2]
    with raises(Code.USAGE, "'galera'", "hard_way.hint"):
        hard_way.hint("galera")


def test_the_hard_way_exercise_refuses_an_already_built_cluster() -> None:
    with raises(Code.OUT_OF_ORDER, "swarmbook destroy"):
        hard_way.prepare(lab({"sw2 test -e": "built"}))


@pytest.mark.parametrize(
    "exercise",
    [
        hard_way.prepare,
        lambda book: hard_way.discard(book, "sw1"),
        lambda book: experiments.quorum(book, "nothing"),
        lambda book: experiments.fresh_read(book, "SET SESSION wsrep_sync_wait = 1"),
    ],
)
def test_exercises_require_a_lab_with_three_members(exercise: Callable[[Book], object]) -> None:
    verifying = lab({})
    verifying.checks_only = True
    with pytest.raises(ChangeRefused):
        exercise(verifying)
    for book in (lab({}, provider="softlayer"), lab({}, nodes=["sw1"], swarm_managers=1)):
        with raises(Code.USAGE, "provider: lab"):
            exercise(book)


@pytest.mark.parametrize("name", EXPERIMENTS)
def test_an_experiment_accepts_only_the_predictions_that_its_notebook_lists(name: str) -> None:
    head = "".join(json.loads((NOTEBOOKS / f"experiment_{name}.ipynb").read_text())["cells"][0]["source"])
    with raises(Code.USAGE, "prediction") as error:
        getattr(experiments, name)(lab({}), "")
    assert set(str(error.value.wanted).split(" or ")) == set(re.findall(r'^\| `("\w+")`', head, re.MULTILINE))


def test_a_wrong_prediction_is_explained_and_does_not_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    outcome, shown = experiments.Outcome("b", {"a": "Locks are local.", "b": "B commits first."}), []
    monkeypatch.setattr(experiments, "display", lambda data, raw: shown.append(data["text/plain"]))
    for prediction in ("a", " B "):
        experiments.compare(lab({}), prediction, outcome)
    assert shown == list(outcome.choices.values())


@pytest.mark.parametrize("setting", ["", "SET GLOBAL wsrep_sync_wait = 1", "DROP DATABASE app"])
def test_the_stale_read_fix_may_set_only_a_session_variable(setting: str) -> None:
    with pytest.raises(SwarmbookError, match="SET SESSION name = value"):
        experiments.fresh_read(lab({}), setting)


@pytest.mark.parametrize("name", ["hard_way", "undo_drop", *(f"experiment_{name}" for name in EXPERIMENTS)])
def test_each_exercise_notebook_is_valid(name: str) -> None:
    path = NOTEBOOKS / f"{name}.ipynb"
    assert read_user_notebook(str(path)).mentions(f'open_book\\("notebooks/exercises/{name}.ipynb"')
    text = "\n".join("".join(cell["source"]) for cell in json.loads(path.read_text())["cells"])
    assert all((NOTEBOOKS / link).exists() for link in re.findall(r"\]\(([^:)]+)\)", text))
    for script in re.findall(r"```sh\n(.*?)```", text, re.DOTALL):
        subprocess.run(["bash", "-n", "-c", script], check=True)
