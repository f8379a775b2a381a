"""A plan's canonical encoding, its digest, and the changes that it allows."""

import hashlib
import json
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import PlanMismatch, UsageError
from swarmbook.model.change import WAITS, Action, Change, Todo, Word, by_host, refuse_unknown
from swarmbook.model.plan import FORMAT, Cost, Plan, PlannedStep, read_plan
from swarmbook.render.changes import _SENTENCES, plan_text, refuse_plan_mismatch, sentence
from swarmbook.testing.errors import raises

OBSERVED = PlannedStep(
    "02",
    "second disk",
    (
        Change("sw1", Action.LAY_OUT, ("/dev/b", "btrfs", "btrfs:docker")),
        Change("sw1", Action.MOUNT, ("/dev/b", "/data")),
        Change("sw2", Action.WIPE_DISK, ("/dev/b", "ext4"), Word.DESTROY),
    ),
)
ASSUMED = PlannedStep(
    "03",
    "swarm",
    (
        Change("sw1", Action.INIT_SWARM),
        Change("cluster", Action.SECRET, ("a",)),
        Change("sw2", Action.JOIN_SWARM, ("worker",)),
    ),
    ("sw1", "sw2"),
)
UNKNOWN = PlannedStep("04", "Consul", unknown="sw1 is down")
MACHINES = PlannedStep("01", "machines", (Change("sw1", Action.ORDER, ("instance", "0.050 an hour"), Word.ORDER),))
PLAN = Plan("lab", {"nodes": ["sw1", "sw2"], "mariadb_password": "generate"}, {"02": "ab", "03": "cd", "04": "ef"}, (MACHINES, OBSERVED, ASSUMED, UNKNOWN),
            (Cost("sw1", "a box", 0.05, True), Cost("sw2", "a box", 0.05, False)), "1.0")  # fmt: skip


def test_the_digest_is_the_hash_of_the_canonical_file(tmp_path: Path) -> None:
    path = tmp_path / "plan.json"
    PLAN.save(path)
    assert PLAN.digest == f"sha256:{hashlib.sha256(path.read_bytes()).hexdigest()}"
    again = read_plan(path)
    assert (again, again.digest) == (PLAN, PLAN.digest)
    shuffled = replace(PLAN, parameters=dict(reversed(PLAN.parameters.items())))
    assert shuffled.digest == PLAN.digest
    # The reason is only for display, and does not affect the digest.
    reasoned = replace(MACHINES, changes=(replace(MACHINES.changes[0], because="it is new"),))
    assert replace(PLAN, steps=(reasoned, *PLAN.steps[1:])).digest == PLAN.digest


@pytest.mark.parametrize(
    "other",
    [
        {"cluster": "x"},
        {"parameters": {}},
        {"notebooks": {}},
        {"steps": (MACHINES,)},
        {"costs": ()},
        {"swarmbook": "2"},
        {"partial": True},
    ],
    ids=lambda other: next(iter(other)),
)
def test_every_field_of_a_plan_affects_its_digest(other: dict[str, Any]) -> None:
    assert replace(PLAN, **other).digest != PLAN.digest


def test_a_digest_or_a_prefix_of_16_characters_approves_the_plan() -> None:
    text = PLAN.digest.removeprefix("sha256:")
    for typed in (PLAN.digest, text, text.upper(), f" {text[:16]}\n"):
        assert PLAN.approved_by(typed)
    for typed in ("", "sha256:", text[:15], text[1:], text[:-1] + ("0" if text[-1] != "0" else "1"), text + "0"):
        assert not PLAN.approved_by(typed), typed


def enforce(plan: Plan, phase: str, step: str, changes: Any) -> None:
    """Check changes against a plan, as a step does."""
    refuse_plan_mismatch(plan, phase, step, plan.mismatch(phase, step, list(changes)))


def test_a_partial_plan_covers_only_the_steps_that_need_approval() -> None:
    assert PLAN.changes_by_word() == {Word.ORDER: [MACHINES.changes[0]], Word.DESTROY: [OBSERVED.changes[2]]}
    assert "0.050" in sentence(MACHINES.changes[0])
    part = PLAN.approved_part()
    assert (part.partial, part.steps) == (True, (MACHINES, OBSERVED))
    enforce(part, "03", "swarm", [Change("sw9", Action.INIT_SWARM)])  # an omitted step may make any change
    with pytest.raises(PlanMismatch):
        enforce(
            part, "02", "second disk", [*OBSERVED.changes, Change("sw1", Action.WIPE_DISK, ("/dev/b",), Word.DESTROY)]
        )


def test_an_approval_allows_a_subset_of_the_approved_changes_but_no_extra_change() -> None:
    """In kill tests, a resumed destroy found fewer containers than approved, because some had stopped meanwhile."""
    gone = (
        Change("sw1", Action.REMOVE_CONTAINERS, ("a", "b"), Word.DESTROY),
        Change("sw1", Action.REMOVE_VOLUMES, ("data",), Word.DESTROY),
    )
    plan = Plan("lab", {}, {}, (PlannedStep("90", "destroy", gone),))
    part = plan.approved_part()
    for less in (gone[1:], (), (replace(gone[0], things=("b",)), gone[1])):
        enforce(part, "90", "destroy", less)
        with pytest.raises(PlanMismatch):  # a full plan must match exactly
            enforce(plan, "90", "destroy", less)
    for more in (
        replace(gone[0], things=("a", "b", "c")),
        replace(gone[0], host="sw2"),
        replace(gone[0], action=Action.REMOVE_IMAGES),
        replace(gone[0], word=Word.CANCEL),
        replace(gone[0], word=None),
    ):
        with raises(Code.PLAN_MISMATCH, sentence(more)):
            enforce(part, "90", "destroy", [*gone, more])


def test_an_approval_compares_the_items_of_a_change_exactly_and_ignores_its_reason() -> None:
    approved = Change("sw1", Action.REMOVE_DATA, ("/srv/a b",), Word.DESTROY)
    plan = Plan("lab", {}, {}, (PlannedStep("90", "destroy", (approved,)),)).approved_part()
    for other in (("/srv/a",), ("/srv/a  b",), ("b",)):
        with pytest.raises(PlanMismatch):
            enforce(plan, "90", "destroy", [replace(approved, things=other)])
    enforce(plan, "90", "destroy", [replace(approved, because="another reason")])


def test_a_host_that_was_probed_during_planning_must_get_exactly_the_planned_changes() -> None:
    enforce(PLAN, "02", "second disk", [replace(change, because="x") for change in reversed(OBSERVED.changes)])
    elsewhere = Change("sw1", Action.MOUNT, ("/dev/b", "/elsewhere"))
    with pytest.raises(PlanMismatch) as caught:
        enforce(PLAN, "02", "second disk", [OBSERVED.changes[0], elsewhere, OBSERVED.changes[2]])
    mismatch = PLAN.mismatch("02", "second disk", [OBSERVED.changes[0], elsewhere, OBSERVED.changes[2]])
    assert (mismatch.extra, mismatch.missing) == ((elsewhere,), (OBSERVED.changes[1],))
    assert "/elsewhere" in str(caught.value) and "/data" in str(caught.value)
    assert PLAN.digest[:20] in str(caught.value) and "swarmbook plan PARAMS" in str(caught.value)
    another_disk = replace(OBSERVED.changes[2], things=("/dev/c", "ext4"))
    unasked = replace(OBSERVED.changes[2], word=None)
    for changes in (
        OBSERVED.changes[:2],
        (),
        (*OBSERVED.changes, OBSERVED.changes[0]),
        (*OBSERVED.changes[:2], another_disk),
        (*OBSERVED.changes[:2], unasked),
    ):
        with pytest.raises(PlanMismatch):
            enforce(PLAN, "02", "second disk", changes)


def test_a_host_not_probed_during_planning_may_get_a_subset_of_the_planned_changes() -> None:
    enforce(PLAN, "03", "swarm", ASSUMED.changes[1:])
    enforce(
        PLAN, "03", "swarm", [Change("sw2", Action.JOIN_SWARM, ("manager",)), Change("cluster", Action.SECRET, ("b",))]
    )
    enforce(PLAN, "03", "swarm", [])
    for change in (
        Change("sw2", Action.INIT_SWARM),
        Change("sw1", Action.WIPE_DISK, ("/dev/b", "ext4")),
        Change("cluster", Action.DEPLOY, ("consul_server",)),
        Change("sw3", Action.JOIN_SWARM, ("worker",)),
        Change("sw1", Action.INIT_SWARM, word=Word.DESTROY),
    ):
        with raises(Code.PLAN_MISMATCH, sentence(change)):
            enforce(PLAN, "03", "swarm", [*ASSUMED.changes, change])


def test_a_step_that_is_unplannable_or_missing_from_the_plan_must_not_make_changes() -> None:
    enforce(PLAN, "04", "Consul", [])
    enforce(PLAN, "07", "Galera", [])
    with raises(Code.PLAN_MISMATCH) as caught:
        enforce(PLAN, "04", "Consul", [Change("sw1", Action.PUT_FILES, ("/etc/x",))])
    assert "sw1 is down" in str(caught.value)
    with pytest.raises(PlanMismatch):
        enforce(PLAN, "07", "Galera", [Change("sw1", Action.BOOTSTRAP)])


# -- changes -----------------------------------------------------------------------------------------------------------


def test_a_change_rejects_an_invalid_action_or_invalid_fields() -> None:
    for action in ("wipe", "wipe-disk", None):
        with pytest.raises(TypeError, match=repr(action)):
            Change("sw1", action)  # type: ignore[arg-type]
    for things in ("/dev/sdb", (1,), [None]):
        with pytest.raises(TypeError, match="things"):
            Change("sw1", Action.WIPE_DISK, things)  # type: ignore[arg-type]


def test_every_action_has_a_description_for_display() -> None:
    assert set(_SENTENCES) == set(Action)


def test_leaving_a_planned_change_unapplied_raises_an_error() -> None:
    changes = [Change("sw1", Action.MOUNT, ("/dev/b", "/data")), Change("sw2", Action.GUARD, ("/dev/b",))]
    with pytest.raises(AssertionError, match=r"guard$"), Todo(changes) as todo:
        assert todo.take(Action.MOUNT) == changes[:1] and todo.take(Action.MOUNT) == []
    with pytest.raises(AssertionError, match=r"guard$"):
        refuse_unknown(changes, {Action.MOUNT: None})
    # If the block raises, Todo must propagate that error instead of reporting the unapplied changes.
    with pytest.raises(ZeroDivisionError), Todo(changes):
        _ = 1 / 0
    assert by_host([*changes, changes[0]]) == {"sw1": [changes[0]] * 2, "sw2": changes[1:]}


names = st.sampled_from(["sw1", "sw2", "cluster"])
changes = st.lists(
    st.builds(
        Change,
        names,
        st.sampled_from([Action.REMOVE_VOLUMES, Action.REMOVE_IMAGES]),
        st.sets(st.sampled_from(["x", "y", "z"]), max_size=2).map(lambda s: tuple(sorted(s))),
        st.sampled_from([None, Word.DESTROY]),
    ),
    max_size=5,
)


@pytest.mark.slow
@given(changes, changes)
def test_no_unplanned_change_is_ever_allowed(planned: list[Change], made: list[Change]) -> None:
    for assumed in ((), ("sw1", "sw2")):
        if PlannedStep("02", "x", tuple(planned), assumed).compare(made):
            continue
        assert {(c.host, c.action, c.word) for c in made} <= {(c.host, c.action, c.word) for c in planned}
        if not assumed:
            assert Counter(made) == Counter(planned)
    part = Plan("lab", {}, {}, (PlannedStep("02", "x", tuple(planned)),), partial=True)
    if not part.mismatch("02", "x", made):
        for change in made:
            assert any(
                (change.host, change.action, change.word) == (p.host, p.action, p.word)
                and set(change.things) <= set(p.things)
                for p in planned
            )


@pytest.mark.parametrize("step", [PlannedStep("07", "x"), PlannedStep("07", "x", unknown="the engine of sw1 is down")])
@pytest.mark.parametrize("wait", sorted(WAITS))
def test_waits_are_ignored_when_comparing_with_a_plan(step: PlannedStep, wait: Action) -> None:
    change = Change("sw1", wait, ("60",) * len(wait.fields))
    other = Change("sw1", Action.RESTART_AGENT, service="consul_server")
    assert not step.compare([change]) and not replace(step, changes=(change,)).compare([])
    assert step.compare([change, other]).extra == (other,)


@given(changes)
def test_the_planned_changes_are_always_allowed(planned: list[Change]) -> None:
    for assumed in ((), ("sw1",), ("sw1", "sw2")):
        assert not PlannedStep("02", "x", tuple(planned), assumed).compare(planned)


def test_the_plan_text_lists_changes_costs_and_the_digest() -> None:
    text = plan_text(PLAN)
    for words in (
        "sw2",
        "requires DESTROY",
        "requires ORDER",
        "assumed",
        "not known yet: sw1 is down",
        "0.050",
        "0.100",
        PLAN.digest,
        "7 changes on 2 hosts, 1 step not known yet",
    ):
        assert words in text, words
    same = replace(PLAN, steps=(PlannedStep("02", "x", (Change("sw1", Action.ENABLE), Change("sw2", Action.ENABLE))),))
    assert "sw1, sw2" in plan_text(same)
    assert "nothing to change" in plan_text(replace(PLAN, steps=(PlannedStep("02", "x"),)))


def assert_refused(path: Path, content: bytes | None, *words: str) -> None:
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(UsageError) as caught:
        read_plan(path)
    assert all(word in str(caught.value) for word in (*words, str(path), "swarmbook plan PARAMS")), str(caught.value)


def test_an_invalid_or_edited_plan_file_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "plan.json"
    raw = PLAN.canonical()
    data = json.loads(raw)
    assert_refused(path, None, "No such file")
    for content in (b"", b"[]", b"1", b"{}", b"\xff", raw[:-20], b'{"format": 2, "steps": 3}'):
        assert_refused(path, content, "Error(")
    for other in (1, FORMAT + 1):
        age = "newer" if other > FORMAT else "older"
        assert_refused(path, json.dumps({**data, "format": other}).encode(), age, f"format {other}")
    unknown = json.dumps(data).replace('"action": "mount"', '"action": "mout"')
    assert_refused(path, unknown.encode(), "mout")
    assert_refused(path, json.dumps(data).encode(), PLAN.digest)
    assert_refused(path, raw.replace(b'"word": "ORDER"', b'"word":"ORDER"'), PLAN.digest)


def test_a_plan_stays_valid_if_an_earlier_step_already_sent_the_image() -> None:
    image, deploy = Change("sw1", Action.IMAGES, ("Consul's image",)), Change("cluster", Action.DEPLOY, ("consul",))
    step = PlannedStep("04", "Consul", (image, deploy))
    assert not step.compare([deploy])
    assert step.compare([]).missing == (deploy,)
    assert PlannedStep("04", "Consul", (deploy,)).compare([image, deploy]).extra == (image,)
