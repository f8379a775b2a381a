"""The import contracts in pyproject.toml hold, and they cover every folder of the package."""

import pkgutil
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from importlinter import cli as importlinter

#: The only modules at the top level of the package. All others belong to a layer.
PUBLIC = {
    "provision.py",
    "swarm.py",
    "consul.py",
    "galera.py",
    "__init__.py",
    "notebook.py",
    "__main__.py",
}


def _contracts(root: Path) -> dict[str, dict[str, object]]:
    settings = tomllib.loads((root / "pyproject.toml").read_text())["tool"]["importlinter"]
    return {contract["id"]: contract for contract in settings["contracts"]}


def test_imports_satisfy_the_layer_rules_in_pyproject_toml(root: Path, monkeypatch: object) -> None:
    assert importlinter.lint_imports(config_filename=str(root / "pyproject.toml"), no_cache=True) == 0


@pytest.mark.parametrize(
    ("statement", "exit_code"),
    [("lazy import json", 0), ("lazy import sample.high", 1), ("lazy from sample.high import value", 1)],
)
def test_the_import_contracts_see_lazy_imports(tmp_path: Path, statement: str, exit_code: int) -> None:
    (package := tmp_path / "sample").mkdir()
    (package / "__init__.py").touch()
    (package / "high.py").write_text("value = 1")
    (package / "low.py").write_text(statement)
    (tmp_path / "pyproject.toml").write_text("""
        [tool.importlinter]
        root_packages = ["sample"]
        exclude_type_checking_imports = true
        contracts = [{ name = "Layers", type = "layers", layers = ["sample.high", "sample.low"] }]
    """)
    command = [Path(sys.executable).with_name("lint-imports"), "--no-cache"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == exit_code, result.stdout
    assert ("sample.low -> sample.high" in result.stdout) == bool(exit_code)


def test_every_extension_point_names_a_value_that_exists(root: Path) -> None:
    source = "".join(path.read_text() for path in (root / "swarmbook").rglob("*.py"))
    names = re.findall(r'= Extension\(\s*"(.*)"', source)
    assert names
    assert all(map(pkgutil.resolve_name, names))


def test_every_folder_is_a_layer_and_only_public_modules_are_at_the_top_level(root: Path) -> None:
    package = root / "swarmbook"
    folders = {path.name for path in package.iterdir() if path.is_dir() and path.name != "__pycache__"}
    layers = _contracts(root)["layers"]["layers"]
    assert folders - {"testing"} == set(layers) - {"notebook", "provision | swarm | consul | galera"}  # type: ignore[call-overload]
    assert {path.name for path in package.glob("*.py")} == PUBLIC
