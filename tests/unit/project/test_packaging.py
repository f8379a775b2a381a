"""The package and its lock files are consistent, and setup reports missing programs."""

import importlib
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.unit.source import nodes_of

FILES = [
    "pyproject.toml",
    *(f"requirements/{name}.txt" for name in ("run", "dev", "book", "docs")),
    "environment.yml",
    "Makefile",
    ".ci/run",
    ".gitignore",
]


@pytest.fixture(scope="module")
def project(root: Path) -> dict[str, Any]:
    return tomllib.loads((root / "pyproject.toml").read_text())["project"]  # type: ignore[no-any-return]


@pytest.fixture(scope="module")
def environment(root: Path) -> dict[str, Any]:
    return yaml.safe_load((root / "environment.yml").read_text())  # type: ignore[no-any-return]


LOCKS = {"run": (), "dev": ("test", "check", "release", "s3", "ec2"), "book": ("book",), "docs": ("docs",)}
_ENTRY = re.compile(
    r"^(?P<requirement>[^#\s].*?) \\\n(?P<hashes>(?:    --hash=sha256:[0-9a-f]{64}(?: \\)?\n)+)", re.MULTILINE
)


def locked(root: Path, name: str) -> dict[str, list[Requirement]]:
    """Read a lock file and assert that every line belongs to an entry with hashes."""
    text = (root / "requirements" / f"{name}.txt").read_text()
    found: dict[str, list[Requirement]] = {}
    for entry in _ENTRY.finditer(text):
        requirement = Requirement(entry["requirement"])
        found.setdefault(canonicalize_name(requirement.name), []).append(requirement)
    rest = _ENTRY.sub("", text).splitlines()
    assert len(rest) == 1 and rest[0].startswith("# "), rest[:5]
    return found


def test_the_conda_environment_installs_the_lock_files(
    root: Path, project: dict[str, Any], environment: dict[str, Any]
) -> None:
    python, pip, inner = environment["dependencies"]
    assert Requirement(python) == Requirement(f"python{project['requires-python']}")
    assert pip == "pip"
    assert set(inner) == {"pip"}
    hashes, *files = inner["pip"]
    assert hashes == "--require-hashes"
    assert files == ["-r requirements/dev.txt", "-r requirements/book.txt"]
    assert {extra for extras in LOCKS.values() for extra in extras} == set(project["optional-dependencies"])
    assert sorted(path.stem for path in (root / "requirements").iterdir()) == sorted(LOCKS)


@pytest.mark.parametrize("name", LOCKS)
def test_the_locked_version_of_every_requirement_is_within_its_declared_range(
    root: Path, project: dict[str, Any], name: str
) -> None:
    pinned = locked(root, name)
    backend = tomllib.loads((root / "pyproject.toml").read_text())["build-system"]["requires"]
    extras = [line for extra in LOCKS[name] for line in project["optional-dependencies"][extra]]
    for requirement in map(Requirement, [*project["dependencies"], *backend, *extras]):
        pins = pinned[canonicalize_name(requirement.name)]
        for pin in pins:
            (exact,) = pin.specifier
            assert exact.operator == "=="
            assert requirement.specifier.contains(exact.version), f"{requirement} and {pin}"


@pytest.mark.parametrize("version", ["3.15", "3.16"])
def test_all_lock_files_pin_the_same_version_of_each_package_per_python(
    root: Path, project: dict[str, Any], version: str
) -> None:
    marker_values = {"python_version": version, "python_full_version": f"{version}.7", "sys_platform": "linux", "os_name": "posix", "platform_python_implementation": "CPython", "implementation_name": "cpython"}  # fmt: skip
    needed = {canonicalize_name(Requirement(r).name) for r in project["dependencies"]}
    versions: dict[str, set[str]] = {}
    for lock in LOCKS:
        for name, pins in locked(root, lock).items():
            matching = [str(pin.specifier) for pin in pins if pin.marker is None or pin.marker.evaluate(marker_values)]
            assert len(matching) <= 1, matching
            versions.setdefault(name, set()).update(matching)
            assert matching or name not in needed, f"{name} on {version}"
    assert not {name: pinned for name, pinned in versions.items() if len(pinned) > 1}


def test_the_compatibility_page_lists_the_current_format_versions(root: Path) -> None:
    from swarmbook.components import node_documents
    from swarmbook.model import ledger, plan, step_output
    from swarmbook.runner import hooks
    from swarmbook.state import cluster, kit

    page = (root / "docs" / "compatibility.md").read_text()
    rows = re.findall(r"^\| (.*?) \| (\d+) \| (\d+) \|$", page, re.MULTILINE)
    # The manifest uses the format version of the ledger.
    formats = [ledger.RUN_FORMAT, ledger.RUN_FORMAT, step_output.FORMAT, plan._FORMAT, cluster._FORMAT, kit._FORMAT]
    formats.append(node_documents._FORMAT)
    expected = [(each.newest, each.oldest) for each in formats] + [(hooks.FORMAT, hooks.FORMAT)]
    assert [(int(newest), int(oldest)) for _, newest, oldest in rows] == expected


def test_every_file_requires_the_python_of_python_version(root, project):
    version = (root / ".python-version").read_text().strip()
    tools = tomllib.loads((root / "pyproject.toml").read_text())["tool"]
    assert project["requires-python"] == f">={version}"
    assert tools["ruff"]["target-version"] == f"py{version.replace('.', '')}"
    assert tools["mypy"]["python_version"] == version
    assert f"ARG BASE=python:{version}-" in (root / "docs/ci/Dockerfile").read_text()
    assert f'"{version} or newer"' in (root / "swarmbook/phases/start/prerequisites.py").read_text()


def test_rich_is_not_a_direct_dependency(project: dict[str, Any]) -> None:
    assert "rich" not in {Requirement(r).name for r in project["dependencies"]}


def test_every_imported_package_is_declared(root: Path, project: dict[str, Any]) -> None:
    import ast

    distributions = {
        "yaml": "pyyaml",
        "IPython": "ipykernel",
        "markdown_it": "markdown-it-py",
        "traitlets": "ipykernel",
        "zmq": "jupyter_client",
        "jupyter_core": "jupyter_client",
        "pymysql": "PyMySQL",
        "nacl": "PyNaCl",
        "libcloud": "apache-libcloud",
    }
    # Packages from the extras are imported lazily.
    requirements = [*project["dependencies"], *project["optional-dependencies"]["ec2"]]
    declared = {canonicalize_name(Requirement(r).name) for r in requirements}
    for file in (root / "swarmbook").rglob("*.py"):
        for node in nodes_of(file):
            names = (
                [a.name for a in node.names]
                if isinstance(node, ast.Import)
                else [node.module or ""]
                if isinstance(node, ast.ImportFrom) and not node.level
                else []
            )
            for top in {name.split(".")[0] for name in names} - {"swarmbook"} - set(sys.stdlib_module_names):
                assert canonicalize_name(distributions.get(top, top)) in declared, f"{file}: {top}"


def test_the_entry_points_exist(project: dict[str, Any]) -> None:
    for target in [*project["scripts"].values(), *project["entry-points"]["papermill.engine"].values()]:
        module, _, name = target.partition(":")
        assert callable(getattr(importlib.import_module(module), name))


def test_every_data_file_is_packaged(root: Path) -> None:
    patterns = tomllib.loads((root / "pyproject.toml").read_text())["tool"]["setuptools"]["package-data"]["swarmbook"]
    package = root / "swarmbook"
    shipped = {file for pattern in patterns for file in package.glob(pattern)}
    data_files = {file for file in package.rglob("*") if file.is_file() and file.suffix not in (".py", ".pyc")}
    assert data_files <= shipped, sorted(map(str, data_files - shipped))
    assert len(data_files) > 10


def test_no_file_contains_a_registry_address(root: Path) -> None:
    for name in FILES:
        text = (root / name).read_text()
        assert not re.search(r"index-url|find-links|trusted-host|https?://", text.replace("--no-emit-index-url", "")), (
            name
        )


def test_missing_test_programs_are_reported_in_one_line(root: Path, tmp_path: Path) -> None:
    """If missing programs cannot be installed, make prints the install command and fails. No test is skipped."""
    (tmp_path / "id").write_text("#!/bin/sh\necho 1000\n")
    (tmp_path / "id").chmod(0o755)

    def needs(*programs: str) -> subprocess.CompletedProcess[str]:
        command = ["/bin/sh", str(root / "tools" / "needs.sh"), *programs]
        return subprocess.run(command, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)

    done = needs("chromium", "linux.uml")
    assert done.returncode == 2 and done.stdout == ""
    (line,) = done.stderr.splitlines()
    assert "chromium linux.uml" in line and line.endswith("sudo apt-get install chromium user-mode-linux")
    assert needs("root", "sh").returncode == 2
    (tmp_path / "chromium").symlink_to("/bin/sh")
    assert needs("chromium").returncode == 0
    assert needs("nonsense").returncode == 2
