"""make chooses a Python, and creates an environment again if its Python does not fit."""

import shutil
import subprocess
import sys

import pytest

VERSION = "{}.{}".format(*sys.version_info)


@pytest.fixture
def clone(root, tmp_path):
    for name in ("Makefile", "pyproject.toml", ".python-version", "tools/environment.sh", "tools/install.sh"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copy(root / name, tmp_path / name)
    shutil.copytree(root / "requirements", tmp_path / "requirements")
    (tmp_path / "bin").mkdir()
    for program in ("cat", "dirname", "make", "rm", "sh"):
        (tmp_path / "bin" / program).symlink_to(shutil.which(program))
    return tmp_path


def install_python(path, version, first_line=""):
    """Install this interpreter under another version number. Only programs given with -c see that number."""
    path.parent.mkdir(parents=True, exist_ok=True)
    claim = f"import sys; sys.version_info = {(*map(int, version.split('.')), 0)}"
    path.write_text(f"""#!/bin/sh
{first_line}
[ "$1" != -c ] || exec {sys.executable} -c "{claim}; $2"
exec {sys.executable} "$@"
""")
    path.chmod(0o755)


def install_environment(clone, version):
    install_python(clone / ".venv/bin/python", version)
    install_python(clone / ".venv/bin/pip", version)
    (clone / ".venv/.ready-dev").touch()


def run(clone, *command):
    return subprocess.run(command, cwd=clone, env={"PATH": str(clone / "bin")}, capture_output=True, text=True)


@pytest.mark.parametrize("target", ["run", "book"])
@pytest.mark.parametrize(
    ("version", "first_line", "advice"),
    [
        ("3.14", "", "uv python install 3.15"),
        ("3.15", 'case "$2" in *ensurepip*) exit 1;; esac', "apt-get install python3.15-venv"),
    ],
)
def test_an_unusable_python_is_reported_in_one_line(clone, target, version, first_line, advice):
    install_python(clone / "bin/python3", version, first_line)
    install_environment(clone, "3.14")
    done = run(clone, "make", target)
    assert done.returncode == 2
    (line,) = done.stdout.splitlines()
    assert advice in line
    assert (clone / ".venv/.ready-dev").exists()


@pytest.mark.slow
@pytest.mark.parametrize(("existing", "requested"), [("3.14", ""), ("3.99", "python3.15")])
def test_an_environment_with_another_python_is_created_again(clone, existing, requested):
    install_python(clone / "bin/python3", existing)
    install_python(clone / "bin/python3.15", "3.15")
    install_environment(clone, existing)
    done = run(clone, "tools/environment.sh", ".venv", requested)
    assert done.returncode == 0, done
    assert not (clone / ".venv/.ready-dev").exists()
    assert (
        run(clone, ".venv/bin/python", "-c", "import sys; print(*sys.version_info[:2], sep='.')").stdout.strip()
        == VERSION
    )


@pytest.mark.parametrize("version", ["3.15", "3.99"])
def test_a_supported_environment_is_kept_without_a_python_on_the_path(clone, version):
    install_environment(clone, version)
    assert run(clone, "tools/environment.sh", ".venv").returncode == 0
    assert (clone / ".venv/.ready-dev").exists()


@pytest.mark.parametrize(("version", "is_named"), [("3.15", False), ("3.99", True)])
def test_a_failed_installation_on_a_later_python_names_the_tested_one(clone, version, is_named):
    install_python(clone / ".venv/bin/python", version)
    (clone / ".venv/.ready").touch()
    (clone / "lock.txt").write_text("no such requirement\n")
    done = run(clone, "tools/install.sh", "--pip", ".venv", "lock.txt")
    assert done.returncode == 1
    assert ("make PYTHON=python3.15" in done.stderr) == is_named
    assert (clone / ".venv/.ready").exists() != is_named
