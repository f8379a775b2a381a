"""The import contracts in pyproject.toml hold, and they cover every folder of the package."""

import pkgutil
import re
import tomllib
from pathlib import Path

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
