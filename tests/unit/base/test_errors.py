"""The error hierarchy: its documentation, exit codes, messages and pickling."""

import pickle
import re

import pytest

from swarmbook.base import errors
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, SwarmbookError, exit_code_for

CLASSES = [value for value in vars(errors).values() if isinstance(value, type) and issubclass(value, SwarmbookError)]


def test_the_documented_hierarchy_matches_the_classes() -> None:
    printed: dict[str, str] = {}
    stack: list[tuple[int, str]] = []
    for line in (errors.__doc__ or "").splitlines():
        found = re.match(r"^    ([│├└─ ]*)(\w+)(?: +(?:exit (\d+)\b)?.*)?$", line)
        if not found:
            continue
        depth, name, code = len(found[1]), found[2], found[3]
        stack = [entry for entry in stack if entry[0] < depth]
        printed[name] = stack[-1][1] if stack else ""
        stack.append((depth, name))
        if code:
            assert getattr(errors, name).exit_code == int(code), name
    real = {
        cls.__name__: next((b.__name__ for b in cls.__bases__ if issubclass(b, SwarmbookError)), "") for cls in CLASSES
    }
    assert printed == real


def test_all_error_classes_are_exported() -> None:
    assert set(errors.__all__) == {cls.__name__ for cls in CLASSES} | {"CellLeftOut", "ERROR_MIME", "exit_code_for"}
    assert errors.__all__ == ["ERROR_MIME", *sorted(set(errors.__all__) - {"ERROR_MIME"})]


@pytest.mark.parametrize(
    ("name", "code"), [("CheckFailed", 1), ("ParameterError", 2), ("OutOfOrder", 2), ("LockHeld", 3), ("Interrupted", 130), ("ZeroDivisionError", 3), ("exit_code_for", 3)]
)  # fmt: skip
def test_an_error_class_name_maps_to_its_exit_code(name: str, code: int) -> None:
    assert exit_code_for(name) == code


@pytest.mark.parametrize("cls", CLASSES)
def test_an_error_keeps_all_fields_when_pickled(cls: type[SwarmbookError]) -> None:
    error = cls("what", where="sw1", wanted="a", seen="b\nc", next="do", code=Code.DISK_FULL)
    again = pickle.loads(pickle.dumps(error))
    assert type(again) is cls
    assert str(again) == str(error)
    assert (again.what, again.where, again.wanted, again.seen, again.next) == ("what", "sw1", "a", "b\nc", "do")
    assert again.code is Code.DISK_FULL and pickle.loads(pickle.dumps(cls("what"))).code is cls.code


def test_each_class_has_a_unique_code_and_unknown_codes_are_rejected() -> None:
    assert len({cls.code for cls in CLASSES}) == len(CLASSES) and all(isinstance(cls.code, Code) for cls in CLASSES)
    assert (
        CommandFailed("what", code=Code.DISK_FULL).code is Code.DISK_FULL and CommandFailed.code is Code.COMMAND_FAILED
    )
    with pytest.raises(ValueError, match="disk-ful"):
        CommandFailed("what", code="disk-ful")  # type: ignore[arg-type]


def test_an_error_message_lists_the_errors_fields_with_labels() -> None:
    error = CommandFailed("it failed", where="sw1", seen="exit 1\nno space\n", next="look")
    assert str(error) == "it failed\n  where:    sw1\n  actual:   exit 1\n            no space\n  next:     look"
    assert str(CommandFailed("it failed")) == "it failed"
    assert isinstance(error, RuntimeError)


def test_a_notebook_shows_a_swarmbook_error_without_a_traceback(monkeypatch: pytest.MonkeyPatch) -> None:
    error = CommandFailed("it failed", where="sw1")
    assert error._render_traceback_() == ["CommandFailed: it failed", "  where:    sw1"]
    monkeypatch.setenv("SWARMBOOK_DEBUG", "1")
    try:
        raise error
    except CommandFailed as caught:
        assert "Traceback" in "".join(caught._render_traceback_())
