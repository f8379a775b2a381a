"""Every error code is used, and no code branches on the wording of an error."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmbook.base import errors
from swarmbook.base.catalog import find_entry
from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, SwarmbookError
from swarmbook.model.checks import Check, CheckTable
from tests.unit.source import tree_of

#: The variable names that the code uses for caught exceptions.
CAUGHT = {"error", "failure", "caught", "trouble"}


def modules(root: Path) -> Iterator[tuple[Path, ast.Module]]:
    for path in sorted((root / "swarmbook").rglob("*.py")):
        if "testing" in path.parts:  # test helpers may check whether a message names a node
            continue
        yield path, tree_of(path)


@pytest.fixture(scope="module")
def product(root: Path) -> str:
    return "\n".join(path.read_text() for path in (root / "swarmbook").rglob("*.py") if path.name != "codes.py")


# Only the records of earlier releases contain NAME_DIFFERS.
@pytest.mark.parametrize("code", [code for code in Code if code is not Code.NAME_DIFFERS])
def test_every_error_code_is_used_in_the_source(product: str, code: Code) -> None:
    classes = [
        value for value in vars(errors).values() if isinstance(value, type) and issubclass(value, SwarmbookError)
    ]
    assert code in {cls.code for cls in classes} or f"Code.{code.name}" in product
    assert re.fullmatch(r"[a-z]+(-[a-z]+)*", code) and code.name == code.value.upper().replace("-", "_")


def _reads_error_message(node: ast.AST) -> bool:
    """Tell whether an expression reads the text of a swarmbook error.

    Reading the error's ``seen`` field does not count, because that field holds a host's message.
    """
    for part in ast.walk(node):
        if isinstance(part, ast.Attribute) and part.attr == "what" and getattr(part.value, "id", "") in CAUGHT:
            return True
        if isinstance(part, ast.Constant) and part.value == "evalue":
            return True
    return False


@pytest.mark.slow
def test_the_source_never_branches_on_the_text_of_an_error_message(root: Path) -> None:
    found = []
    for path, tree in modules(root):
        for node in ast.walk(tree):
            if isinstance(node, ast.Compare) and _reads_error_message(node):
                found.append(f"{path.relative_to(root)}:{node.lineno}")
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
                searching = isinstance(node.func.value, ast.Name) and node.func.value.id == "re"
                matching = node.func.attr in ("startswith", "endswith", "find", "index", "match", "search", "fullmatch")
                if (searching or matching) and _reads_error_message(node):
                    found.append(f"{path.relative_to(root)}:{node.lineno}")
    assert found == []


def test_a_failed_check_passes_its_code_to_the_error() -> None:
    plain = Check("n1", "kernel", "overlay", "none", False)
    clock = Check("n1", "clock", "within 2 s", "9 s behind", False, Code.CLOCKS_DIFFER)
    for rows, code in (([plain], Code.CHECK_FAILED), ([plain, clock], Code.CLOCKS_DIFFER)):
        with pytest.raises(CheckFailed) as caught:
            CheckTable(rows).raise_for_failures("swarmbook run")
        assert caught.value.code is code
    found = find_entry(Code.CLOCKS_DIFFER)
    assert found is not None and found.name == "clocks-differ"
    assert "code" not in plain.to_json() and clock.to_json()["code"] == "clocks-differ"
