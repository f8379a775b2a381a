"""A forked kernel behaves like a separately started process."""

import contextlib
import os
import platform
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.cli import main
from swarmbook.runner import forks
from swarmbook.runner.kernels import DEFAULT_KERNEL, KernelPool
from swarmbook.testing.errors import raises

pytestmark = pytest.mark.skipif(platform.system() != "Linux", reason="kernels are forked only on Linux")


def server_of(pool: KernelPool) -> int:
    assert pool._forks is not None and pool._forks._process is not None
    return pool._forks._process.pid


@pytest.mark.slow
def test_a_forked_kernel_reports_how_it_exited(book: Any, gone: Any, until: Any) -> None:
    with KernelPool(env=book.env, notebooks=2) as pool:
        kernel: Any = pool.run(pool.take(DEFAULT_KERNEL))
        pid = int(kernel.km.provisioner.pid)
        assert os.getsid(pid) == pid != os.getsid(0), "Ctrl-C in a terminal does not reach it"
        os.kill(pid, signal.SIGKILL)
        until(lambda: not pool.run(kernel.alive()))
        assert "SIGKILL" in pool.run(kernel.describe_exit()) and gone(pid)


@pytest.mark.slow
def test_a_dead_fork_server_is_restarted_for_the_next_kernel(book: Any, gone: Any, until: Any) -> None:
    with KernelPool(env=book.env, notebooks=3) as pool:
        first: Any = pool.run(pool.take(DEFAULT_KERNEL))
        server = server_of(pool)
        os.kill(server, signal.SIGKILL)
        until(lambda: not pool.run(first.alive()))
        second: Any = pool.run(pool.take(DEFAULT_KERNEL))
        assert pool.run(second.alive()) and server_of(pool) != server
    assert gone(int(second.km.provisioner.pid)) and gone(int(first.km.provisioner.pid))


def test_a_failed_fork_is_reported_with_its_reason(book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    from swarmbook.base.errors import WorldError

    monkeypatch.setattr("swarmbook.runner.forks._SERVER_SCRIPT", "raise SystemExit('no more memory')")
    with KernelPool(env=book.env, notebooks=2) as pool, pytest.raises(WorldError, match="no more memory"):
        pool.run(pool.take(DEFAULT_KERNEL))


def test_a_hanging_fork_server_times_out(book: Any, monkeypatch: pytest.MonkeyPatch) -> None:

    monkeypatch.setattr("swarmbook.runner.forks._SERVER_SCRIPT", "import time; time.sleep(600)")
    monkeypatch.setattr("swarmbook.runner.forks._FORK_TIMEOUT_S", 0.5)
    monkeypatch.setattr("swarmbook.runner.forks._EXIT_TIMEOUT_S", 0.5)
    with KernelPool(env=book.env, notebooks=2) as pool, raises(Code.UNEXPECTED, "python3", "OSError", "0.5 s"):
        pool.run(pool.take(DEFAULT_KERNEL))


@pytest.mark.slow
def test_a_kernel_that_closes_its_pipe_does_not_block_the_fork_server(book: Any, gone: Any) -> None:
    with KernelPool(env=book.env, notebooks=2) as pool:
        first: Any = pool.run(pool.take(DEFAULT_KERNEL))
        # Close the pipe through which the server detects the kernel's exit.
        first.kc.execute(
            "import os, stat\nfor fd in range(3, 64):\n    try:\n        if stat.S_ISFIFO(os.fstat(fd).st_mode): os.close(fd)\n    except OSError: pass"
        )
        second: Any = pool.run(pool.take(DEFAULT_KERNEL))
        assert pool.run(second.alive()) and second.km.provisioner.pid != first.km.provisioner.pid


@pytest.mark.slow
def test_the_first_kernel_pool_uses_a_prestarted_fork_server(book: Any) -> None:
    forks.prestart_server()
    assert forks._prestarted_server is not None and forks._prestarted_server._process is not None
    ahead = forks._prestarted_server._process.pid
    with KernelPool(env=book.env) as pool:
        kernel: Any = pool.run(pool.take(DEFAULT_KERNEL))
        assert pool.run(kernel.alive()) and server_of(pool) == ahead and not forks.has_prestarted_server()


@pytest.mark.slow
def test_the_fork_server_preloads_the_first_phase_for_the_first_kernel(book: Any) -> None:
    with KernelPool(env=book.env, notebooks=2, phases=["01", "07"]) as pool:
        kernel: Any = pool.run(pool.take(DEFAULT_KERNEL))
        assert_imported = "import sys; assert {'swarmbook.phases.provision', 'fabric'} <= set(sys.modules)"
        assert pool.run(kernel.kc.execute(assert_imported, reply=True, timeout=60))["content"]["status"] == "ok"


@pytest.mark.slow
def test_the_fork_server_preloads_the_libraries_behind_lazy_imports(book: Any) -> None:
    code = """if True:
        import sys, types
        preloaded = set(sys.modules)
        assert {"docker", "fabric", "paramiko", "pymysql", "swarmbook.phases.galera", "swarmbook.galera"} <= preloaded
        for name in ("ssh.hosts", "ssh.identities", "ssh.keys", "docker.api", "docker.containers"):
            values = list(vars(sys.modules[f"swarmbook.{name}"]).values())
            [value.resolve() for value in values if isinstance(value, types.LazyImportType)]
        assert {name for name in sys.modules.keys() - preloaded if not name.startswith("swarmbook.")} == set()
    """
    with KernelPool(env=book.env, notebooks=2, phases=["01", "07"]) as pool:
        # The server imports the later phases after it has forked the first kernel.
        pool.run(pool.take(DEFAULT_KERNEL))
        kernel: Any = pool.run(pool.take(DEFAULT_KERNEL))
        reply = pool.run(kernel.kc.execute(code, reply=True, timeout=60))["content"]
        assert reply["status"] == "ok", reply["traceback"]


def test_a_later_run_in_the_same_process_does_not_inherit_an_unused_server(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert CliRunner().invoke(main, ["run", "no-such.yaml"]).exit_code == 2
    assert not forks.has_prestarted_server()


@pytest.mark.slow
def test_a_command_that_runs_no_notebook_leaves_no_fork_server(tmp_path: Path) -> None:
    mark = f"MARK={tmp_path}"
    environment = {**os.environ, "MARK": str(tmp_path)}
    command = [sys.executable, "-m", "swarmbook", "run", "no-such.yaml"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and "no-such.yaml" in done.stderr
    left = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # the process has just exited
            left += [process.name] if mark in (process / "environ").read_text(errors="replace").split("\0") else []
    assert not left
