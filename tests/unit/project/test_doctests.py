"""Docstring examples pass."""

import doctest
import importlib
import pkgutil
from pathlib import Path

import pytest

import swarmbook
from tests.skips import require_programs

MODULES = sorted(
    module.name for module in pkgutil.walk_packages(swarmbook.__path__, "swarmbook.") if "__main__" not in module.name
)


def examples() -> dict[str, doctest.DocTest]:
    finder = doctest.DocTestFinder(exclude_empty=True)
    return {
        test.name: test
        for name in MODULES
        for test in finder.find(importlib.import_module(name), name)
        if test.examples
    }


EXAMPLES = examples()


@pytest.mark.parametrize("name", sorted(EXAMPLES))
def test_a_docstring_example_passes(name: str, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if name == "swarmbook.record.audit.audit":
        require_programs("ssh-keygen")
    monkeypatch.chdir(root)
    # Names that examples may use without importing them.
    from swarmbook.base.codes import Code
    from swarmbook.params import load_params
    from swarmbook.ssh.commands import sh

    test = EXAMPLES[name]
    test.globs.update(sh=sh, Code=Code, load_params=load_params)
    output: list[str] = []
    runner = doctest.DocTestRunner(optionflags=doctest.ELLIPSIS)
    assert runner.run(test, out=output.append).failed == 0, "".join(output)
