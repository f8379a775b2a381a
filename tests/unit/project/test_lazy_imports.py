"""Lazy imports and annotations resolve when they are used, and commands start without the slow libraries."""

import importlib
import inspect
import pydoc
import subprocess
import sys
from pathlib import Path

import pytest

import swarmbook

PACKAGE = Path(swarmbook.__file__).parent
#: The modules with a lazy import, or with names that only the type checker knows.
MODULES = sorted(
    ".".join(file.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__")
    for file in PACKAGE.rglob("*.py")
    if any(line.startswith(("lazy ", "if TYPE_CHECKING")) for line in file.read_text("utf-8").splitlines())
)
SLOW_LIBRARIES = {"IPython", "SoftLayer", "docker", "fabric", "libcloud", "pandas", "papermill", "paramiko"}


def run(code: str, folder: Path) -> str:
    return subprocess.check_output([sys.executable, "-c", code], cwd=folder, text=True, timeout=120)


@pytest.mark.parametrize("name", MODULES)
def test_every_lazy_import_and_annotation_resolves(name: str) -> None:
    module = importlib.import_module(name)
    for _, value in inspect.getmembers(module):
        if getattr(value, "__module__", None) == name:
            for member in (value, *(vars(value).values() if inspect.isclass(value) else ())):
                if inspect.isfunction(member):
                    inspect.signature(member)


@pytest.mark.parametrize("name", swarmbook.__all__)
def test_help_describes_every_public_name(name: str) -> None:
    assert name in dir(swarmbook)
    assert pydoc.render_doc(getattr(swarmbook, name))


@pytest.mark.parametrize("command", ["--help", "--version", "params", "explain", "history"])
def test_a_local_command_loads_no_slow_library(command: str, tmp_path: Path) -> None:
    code = f"""if True:
        import sys
        from swarmbook.cli import main
        assert not main([{command!r}], standalone_mode=False)
        print(*sys.modules)
    """
    assert not SLOW_LIBRARIES & set(run(code, tmp_path).splitlines()[-1].split())


def test_threads_can_resolve_lazy_imports_at_the_same_time(tmp_path: Path) -> None:
    """Connections to several hosts are opened in threads, which are the first to use the SSH libraries."""
    code = """if True:
        import importlib, sys, threading
        from concurrent.futures import ThreadPoolExecutor
        from swarmbook.ssh import hosts, keys

        assert "paramiko" not in sys.modules
        uses = [
            lambda: hosts.fabric.Connection,
            lambda: hosts.paramiko.Transport,
            lambda: keys.paramiko.PKey,
            lambda: importlib.import_module("paramiko").Channel,
        ] * 4
        barrier = threading.Barrier(len(uses))

        def use_together(use):
            barrier.wait()
            return use().__name__

        with ThreadPoolExecutor(len(uses)) as pool:
            print(*pool.map(use_together, uses))
    """
    assert run(code, tmp_path).split() == ["Connection", "Transport", "PKey", "Channel"] * 4
