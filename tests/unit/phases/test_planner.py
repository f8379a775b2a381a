"""Planning applies nothing, leaves the cluster's folder unchanged, and works before any machine exists."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.planning import PlannedBook, plan_step
from swarmbook.book.step import Step
from swarmbook.model.change import NEW_NODE, Action, Change, Word
from swarmbook.model.node import Node
from swarmbook.model.plan import Plan, PlannedStep
from swarmbook.params import Params
from swarmbook.render.changes import plan_text, sentence
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import KeyUsage, Purpose
from swarmbook.testing.errors import raises
from tests.unit.steps import MAKE, make_step

NOTHING = Path(__file__).parents[1] / "plans-from-nothing.yaml"


def forbidden(*_: Any) -> Any:
    raise AssertionError("a plan only looks")


def creating_step(seen: Any = 0, **other: Any) -> Step[Any, Any]:
    """Create a step that plans one change on each node that is missing from its observed state."""

    def plan(wanted: Params, seen: Any) -> list[Change]:
        return [Change(name, MAKE, path="/data") for name in wanted.nodes if name not in (seen or ())]

    options: dict[str, Any] = {"observe": lambda book: seen, "plan": plan, "apply": forbidden, "verify": forbidden}
    return make_step("making", **{**options, **other})


def assume_observed_state(ahead: Forecast, params: Params, seen: Any) -> Any:
    return seen


@pytest.fixture
def book(cluster: Cluster) -> PlannedBook:
    return PlannedBook("02", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster)


def test_planning_a_step_does_not_apply_it(book: PlannedBook) -> None:
    plan_step(book, creating_step(("sw1",)))
    assert book.ahead.steps == [PlannedStep("02", "making", (Change("sw2", MAKE, path="/data"),))]


def test_the_state_of_nodes_that_do_not_exist_yet_is_assumed(book: PlannedBook) -> None:
    book.ahead.absent = {"sw2"}
    assert [node.name for node in book.nodes] == ["sw1", "sw2"]
    assert (book.ready(), list(book.fleet.hosts)) == (["sw1"], ["sw1"])
    plan_step(book, creating_step(("sw1",), assume=assume_observed_state))
    assert book.ahead.steps[-1].assumed == ("sw2",)
    book.ahead.absent = {"sw1", "sw2"}

    def empty(ahead: Forecast, params: Params, seen: Any) -> Any:
        assert seen is None
        return ("none",)

    plan_step(book, creating_step(assume=empty, observe=forbidden))
    changes = (Change("sw1", MAKE, path="/data"), Change("sw2", MAKE, path="/data"))
    assert book.ahead.steps[-1] == PlannedStep("02", "making", changes, ("sw1", "sw2"))


def test_planning_tolerates_a_missing_prerequisite_only_if_an_earlier_step_plans_changes(book: PlannedBook) -> None:
    def missing_prerequisite(book: Book) -> Any:
        raise OutOfOrder("run 03 first")

    with pytest.raises(OutOfOrder):  # No earlier step creates the prerequisite, so a real run would stop here too.
        plan_step(book, creating_step(observe=missing_prerequisite, assume=assume_observed_state))
    plan_step(book, creating_step(("sw1",)))
    plan_step(book, creating_step(observe=missing_prerequisite, assume=assume_observed_state))
    assert book.ahead.steps[-1].assumed == ("sw1", "sw2")


def test_steps_are_not_planned_after_a_step_whose_result_cannot_be_predicted(book: PlannedBook) -> None:
    def make_unknown(ahead: Forecast, seen: Any, changes: list[Change]) -> None:
        ahead.unplannable_reason = "sw2 is down"

    plan_step(book, creating_step(forecast=make_unknown))
    plan_step(book, creating_step(observe=forbidden, plan=forbidden, assume=forbidden))
    assert book.ahead.steps[-1] == PlannedStep("02", "making", unknown="sw2 is down")


def test_planning_fails_for_a_missing_node_that_no_step_creates(book: PlannedBook) -> None:
    book.cluster.save_nodes(book.cluster.nodes[:1], "lab")
    with raises(Code.OUT_OF_ORDER, "sw2", "01"):
        _ = book.nodes


def test_a_step_refuses_changes_that_are_not_in_the_saved_plan(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SWARMBOOK_RUN_DIR", str(tmp_path))
    book = Book("02", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
    Plan("lab", {}, {}, (PlannedStep("02", "making", (Change("sw1", MAKE, path="/data"),)),)).save(
        tmp_path / "plan.json"
    )
    with raises(Code.PLAN_MISMATCH, "sw2"):
        creating_step()(book)
    applied = []
    creating_step(
        ("sw2",), apply=lambda book, wanted, seen, changes: applied.extend(changes), verify=lambda wanted, seen: []
    )(book)
    assert applied == [Change("sw1", MAKE, path="/data")]


def test_ordering_a_machine_requires_the_confirmation_word_order(cluster: Cluster) -> None:
    def order(wanted: Any, seen: Any) -> list[Change]:
        return [Change("sw1", Action.ORDER, ("a machine",), Word.ORDER)]

    for word in ("", "DESTROY", "order"):
        with raises(Code.NOT_CONFIRMED, "1 item", "ORDER") as caught:
            creating_step(plan=order)(Book("01", Params(confirm=word), cluster=cluster))
        assert "sw1: a machine" in str(caught.value)
    applied = []
    creating_step(
        plan=order, apply=lambda book, wanted, seen, changes: applied.append(1), verify=lambda wanted, seen: []
    )(Book("01", Params(confirm="ORDER"), cluster=cluster))
    assert applied == [1]


def test_generated_secrets_are_stored_only_when_a_change_is_applied(cluster: Cluster) -> None:
    """New keys and secrets are staged, so a refusal leaves the cluster's folder unchanged."""
    before = {path: path.read_bytes() for path in cluster.folder.rglob("*") if path.is_file()}

    def secret(book: Book, seen: Any) -> str:
        return book.cluster.secret("new").reveal()

    def refused(wanted: str, seen: Any) -> list[Change]:
        return [Change("sw1", Action.REMOVE, ("x",), Word.CANCEL)]

    book = Book("02", Params(), cluster=cluster)
    with pytest.raises(ConfirmationMissing):
        creating_step(want=secret, plan=refused)(book)
    assert {path: path.read_bytes() for path in cluster.folder.rglob("*") if path.is_file()} == before
    given = []
    creating_step(
        want=secret,
        plan=lambda wanted, seen: [Change("sw1", MAKE, path="/data")],
        apply=lambda book, wanted, seen, changes: given.append(wanted),
        verify=lambda wanted, seen: given.append(wanted) or [],
    )(book)
    kept = Cluster("lab").secret("new").reveal()
    assert given == [kept, kept]
    assert (cluster.folder / "secrets" / "new").stat().st_mode & 0o077 == 0


# -- the whole book ------------------------------------------------------------------------------------------------------


def test_a_complete_deployment_can_be_planned_before_any_machine_exists(
    from_nothing: Callable[..., Plan], home: Path
) -> None:
    plan = from_nothing()
    reported = {f"{s.phase} {s.step}": [f"{c.host}: {c.action}: {sentence(c)}" for c in s.changes] for s in plan.steps}
    wanted = yaml.safe_load(NOTHING.read_text(encoding="utf-8"))
    assert list(reported) == list(wanted)
    for name, lines in wanted.items():
        # The hashes of images and settings depend on their content, so ignore their values.
        hashed = r"localhost:1/swarmbook/(consul|haproxy):.*|galera-(settings|writer|reader)-.*"
        seen = [re.sub(hashed, "", line) for line in reported[name]]
        assert seen == lines, name
    assert not any(s.unknown for s in plan.steps)
    assert {s.assumed for s in plan.steps if s.phase > "01"} == {("sw1", "sw2", "sw3")}
    assert plan.changes_by_word() == {} and [cost.new for cost in plan.costs] == [True, True, True]
    assert sorted(path.name for path in home.iterdir()) == ["notebooks"], "a plan left something behind"
    assert from_nothing().digest == plan.digest


def test_paid_machines_require_the_order_confirmation(from_nothing: Callable[..., Plan]) -> None:
    plan = from_nothing(lab_hourly_cost=0.25)
    assert list(plan.changes_by_word()) == ["ORDER"] and len(plan.changes_by_word()["ORDER"]) == 3
    assert sum(cost.hourly for cost in plan.costs) == 0.75
    assert "0.750" in plan_text(plan)


def test_planning_a_later_notebook_fails_if_the_earlier_notebooks_have_not_run(
    from_nothing: Callable[..., Plan],
) -> None:
    with raises(Code.OUT_OF_ORDER, "01"):
        from_nothing(["03"])
    assert from_nothing(["91"]).changes == []


def test_lab_machines_are_started_and_not_recreated_if_the_local_engine_is_down(
    from_nothing: Callable[..., Plan], home: Path, node: Callable[..., Node]
) -> None:
    """The machines cannot be inspected, so they must not be treated as missing."""
    Cluster("lab", home).save_nodes([node(f"sw{n}") for n in (1, 2, 3)], "lab")
    generate_key(Cluster("lab", home).key_file, "x")
    plan = from_nothing()
    machines = plan.step("01", "machines")
    assert machines is not None and {(c.host, c.action) for c in machines.changes} == {
        (f"sw{n}", Action.START_MACHINE) for n in (1, 2, 3)
    }
    assert all("Docker Engine" in c.because for c in machines.changes)
    assert all(s.unknown for s in plan.steps if s.phase > "01")
    assert not any(c.action in NEW_NODE for _, c in plan.changes)


def test_a_missing_notebook_is_reported(from_nothing: Callable[..., Plan], home: Path) -> None:
    (home / "notebooks").unlink()
    with raises(Code.BOOK_NOT_HERE, str(home / "notebooks")):
        from_nothing()


def test_staged_secrets_and_certificates_are_discarded_unless_committed(cluster: Cluster) -> None:
    kept = cluster.secret("one").reveal()
    before = {path: path.read_bytes() for path in cluster.folder.rglob("*") if path.is_file()}
    with cluster.read_only():
        assert cluster.secret("one").reveal() == kept
        other = cluster.secret("two").reveal()
        Book("03", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster).leaf(
            Purpose.CONSUL, "sw1", ["x"], KeyUsage.PEER
        )
        staging = cluster.pki_folder.parent
        assert (staging / "pki" / "consul" / "sw1.key").exists() and staging.stat().st_mode & 0o077 == 0
    assert not staging.exists()
    assert {path: path.read_bytes() for path in cluster.folder.rglob("*") if path.is_file()} == before
    assert cluster.secret("two").reveal() != other
