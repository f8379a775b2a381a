"""The fields of a change: how they are checked, stored and compared."""

import ast
import importlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import swarmbook
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.change_fields import Fields
from swarmbook.model.plan import Plan, PlannedStep, change_from_json, read_plan

PACKAGE = Path(swarmbook.__file__).parent


def sample_value(name: str) -> Any:
    field = getattr(Fields, name)
    if field.variadic:
        return (f"{name} 1", f"{name} 2")
    return 0 if field.convert is int else name


@pytest.mark.parametrize("action", Action)
def test_named_fields_are_read_back_and_equal_the_positional_form(action: Action) -> None:
    names = [field.strip("*?") for field in action.fields]
    values = {name: sample_value(name) for name in reversed(names)}
    change = Change("sw1", action, word=Word.DESTROY, **values)
    assert {name: getattr(change, name) for name in names} == values
    assert change == Change("sw1", action, change.things, Word.DESTROY, "a reason")


def test_an_empty_optional_field_and_an_omitted_list_are_not_stored() -> None:
    assert Change("sw1", Action.RECOVER, position="a:7", state="living", transactions="").things == ("a:7", "living")
    assert Change("sw1", Action.LAY_OUT, device="/dev/b").things == ("/dev/b",)


@pytest.mark.parametrize(
    ("action", "arguments"),
    [
        (Action.MOUNT, {"device": "/dev/b"}),
        (Action.MOUNT, {"device": "/dev/b", "path": "/data", "user": "app"}),
        (Action.MOUNT, {"device": "/dev/b", "path": Path("/data")}),
        (Action.MOUNT, {"things": ("/dev/b", "/data"), "device": "/dev/b", "path": "/data"}),
        (Action.HEARTBEAT, {"seconds": "20"}),
        (Action.INSTALL, {"names": "lvm2"}),
        (Action.INSTALL, {"names": [1]}),
        (Action.INSTALL, {"names": iter(["lvm2"])}),
        (Action.LAY_OUT, {"device": "/dev/b", "layers": ["xfs:docker"]}),
    ],
)
def test_invalid_named_fields_are_refused(action: Action, arguments: dict[str, Any]) -> None:
    with pytest.raises(TypeError):
        Change("sw1", action, **arguments)


@pytest.mark.parametrize("things", [(), ("/dev/b", "/data", "surplus")])
def test_positional_values_that_do_not_fit_the_action_are_refused(things: tuple[str, ...]) -> None:
    with pytest.raises(TypeError, match="the action mount has the fields"):
        Change("sw1", Action.MOUNT, things)


def test_a_stored_change_that_does_not_fit_its_action_is_read_and_compared_in_full(tmp_path: Path) -> None:
    stored = {"host": "sw1", "action": "restart", "things": ["nginx", "php"], "word": "DESTROY"}
    change = change_from_json(stored)
    plan = Plan("lab", {}, {}, (PlannedStep("40", "mine", (change,)),))
    plan.save(tmp_path / "plan.json")
    assert read_plan(tmp_path / "plan.json") == plan
    assert change.is_part_of(change)
    assert not change_from_json(stored | {"things": ["nginx", "mysql"]}).is_part_of(change)


@pytest.mark.parametrize(
    ("user", "database", "privileges", "covered"),
    [
        ("app", "shop", ["INSERT", "SELECT"], True),
        ("app", "shop", ["INSERT"], True),
        ("app", "shop", ["INSERT", "DROP"], False),
        ("shop", "app", ["INSERT"], False),
        ("app", "app", ["INSERT"], False),
        ("app", "SELECT", ["INSERT"], False),
        ("app", "shop", ["shop"], False),
    ],
)
def test_a_partial_approval_compares_field_by_field(
    user: str, database: str, privileges: list[str], covered: bool
) -> None:
    approved = Change("cluster", Action.GRANT, user="app", database="shop", privileges=["SELECT", "INSERT"])
    plan = Plan("lab", {}, {}, (PlannedStep("07", "accounts", (approved,)),), partial=True)
    change = Change("cluster", Action.GRANT, user=user, database=database, privileges=privileges)
    assert plan.mismatch("07", "accounts", [change]).extra == (() if covered else (change,))


def built_in_calls() -> Iterator[tuple[Path, ast.Call]]:
    """Yield every call of ``Change`` in the package, except the call that reads stored changes."""
    for file in sorted(PACKAGE.rglob("*.py")):
        source = file.read_text("utf-8")
        if "Change(" not in source or file == PACKAGE / "model/plan.py":
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "Change":
                yield file, node


def possible_actions(file: Path, expression: ast.expr) -> list[Action]:
    """Return the values of ``Action.NAME``, of a conditional expression, or of a look-up in a module's table."""
    if isinstance(expression, ast.IfExp):
        return [*possible_actions(file, expression.body), *possible_actions(file, expression.orelse)]
    if isinstance(expression, ast.Subscript):
        module = importlib.import_module(".".join(file.relative_to(PACKAGE.parent).with_suffix("").parts))
        return list(getattr(module, ast.unparse(expression.value)).values())
    return [Action[ast.unparse(expression).removeprefix("Action.")]]


def test_every_built_in_change_passes_its_actions_fields_by_keyword() -> None:
    """Some changes are planned only after a rare fault, so check the calls without running the steps."""
    calls = list(built_in_calls())
    assert calls
    failures = []
    for file, call in calls:
        where = f"{file}:{call.lineno}"
        assert len(call.args) == 2, where
        names = {str(keyword.arg) for keyword in call.keywords} - {"word", "because"}
        assert names <= vars(Fields).keys(), where
        for action in possible_actions(file, call.args[1]):
            try:
                Change("sw1", action, **{name: sample_value(name) for name in names})
            except TypeError as error:
                failures.append(f"{where}: {error}")
    assert not failures
