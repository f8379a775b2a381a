"""A kernel exits when its runner dies, even while the kernel is still starting."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.model.results import NotebookJob
from swarmbook.runner.kernels import DEFAULT_KERNEL, KernelPool
from swarmbook.runner.run import run_notebooks

#: A script that adopts orphans, as systemd does in a user session, so that they are not reparented to PID 1. It exits
#: after the orphans do.
SUBREAPER = """
import ctypes, os, subprocess, sys
PR_SET_CHILD_SUBREAPER = 36
assert ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
subprocess.run([sys.executable, "-c", sys.argv[1], *sys.argv[2:]], check=True)
while True:
    try:
        os.waitpid(-1, 0)
    except ChildProcessError:
        break
"""
#: A script that starts a kernel, and exits before that kernel has started to watch its parent.
RUNNER = """
import asyncio, os, sys
from pathlib import Path
from swarmbook.runner.kernels import Kernel
kernel = Kernel("python3", Path(sys.argv[1]))
asyncio.run(kernel.spawn({}, None))
Path(sys.argv[2]).write_text(str(kernel.km.provisioner.pid))
os._exit(0)
"""


def assert_kernel_exits(subreaper: subprocess.Popen[bytes], pid: Path, folder: Path, gone: Any) -> None:
    """Assert that the kernel exits after its runner, and clean up in any case."""
    try:
        assert subreaper.wait(300) == 0
        assert gone(int(pid.read_text()))
    finally:
        if subreaper.poll() is None:
            os.kill(int(pid.read_text()), 9)
            subreaper.wait(60)
        shutil.rmtree(folder)


@pytest.mark.slow
@pytest.mark.linux
def test_a_kernel_exits_if_its_runner_dies_during_startup(book: Any, tmp_path: Path, until: Any, gone: Any) -> None:
    folder = Path("/tmp") / f"swbt-{os.getpid()}-{tmp_path.name[-3:]}"  # socket paths must be short
    folder.mkdir()
    pid = tmp_path / "pid"
    environment = {**os.environ, **book.env}
    subreaper = subprocess.Popen([sys.executable, "-c", SUBREAPER, RUNNER, str(folder), str(pid)], env=environment)
    assert_kernel_exits(subreaper, pid, folder, gone)


#: Code that delays ipykernel's parent watcher until the runner is gone, as can happen on a busy computer.
LATE = """
import importlib.abc, importlib.util, os, sys, time
class Late(importlib.abc.MetaPathFinder):
    def find_spec(self, name, path, target=None):
        if name != "ipykernel.parentpoller":
            return None
        sys.meta_path.remove(self)
        spec = importlib.util.find_spec(name)
        load = spec.loader.exec_module
        def exec_module(module):
            load(module)
            run = module.ParentPollerUnix.run
            def late(poller):
                while os.getppid() == poller.parent_pid:
                    time.sleep(0.01)
                run(poller)
            module.ParentPollerUnix.run = late
        spec.loader.exec_module = exec_module
        return spec
sys.meta_path.insert(0, Late())
"""
#: A script that starts a kernel, waits until the kernel responds, and is then killed.
KILLED = """
import asyncio, os, signal, sys
from pathlib import Path
from swarmbook.runner.kernels import Kernel
async def main():
    kernel = Kernel("python3", Path(sys.argv[1]))
    await kernel.spawn({}, None)
    await kernel.ready(120)
    Path(sys.argv[2]).write_text(str(kernel.km.provisioner.pid))
    os.kill(os.getpid(), signal.SIGKILL)
asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.linux
def test_a_kernel_exits_if_its_runner_dies_before_the_parent_watcher_starts(
    book: Any, tmp_path: Path, gone: Any
) -> None:
    folder = Path("/tmp") / f"swbt-{os.getpid()}-k{tmp_path.name[-3:]}"
    folder.mkdir()
    pid = tmp_path / "pid"
    (tmp_path / "late").mkdir()
    (tmp_path / "late" / "sitecustomize.py").write_text(LATE)
    path = os.pathsep.join([str(tmp_path / "late"), book.env["PYTHONPATH"]])
    subreaper = subprocess.Popen(
        [sys.executable, "-c", SUBREAPER.replace("check=True", "check=False"), KILLED, str(folder), str(pid)],
        env={**os.environ, **book.env, "PYTHONPATH": path},
    )
    assert_kernel_exits(subreaper, pid, folder, gone)


@pytest.mark.slow
def test_a_kernel_is_killed_if_the_exit_request_fails(tmp_path: Path, gone: Any) -> None:
    with KernelPool() as pool:
        kernel = pool.run(pool.take(DEFAULT_KERNEL))
        pid = int(kernel.km.provisioner.pid)

        def no_more_files(*_: object, **__: object) -> None:
            raise OSError(24, "Too many open files")

        kernel.kc.execute = no_more_files
        pool.run(pool.release(kernel))
        assert gone(pid)


STRAY = '{"argv": ["/bin/false", "{connection_file}"], "display_name": "another Python", "language": "python"}'


@pytest.mark.slow
@pytest.mark.parametrize("provisioner", ["", "nowhere-at-all"])
def test_a_run_uses_its_own_interpreter_despite_other_kernelspecs(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, provisioner: str
) -> None:
    stray = tmp_path / "jupyter" / "kernels" / "python3"
    stray.mkdir(parents=True)
    (stray / "kernel.json").write_text(STRAY)
    monkeypatch.setenv("JUPYTER_PATH", str(tmp_path / "jupyter"))
    monkeypatch.setenv("JUPYTER_PREFER_ENV_PATH", "0")
    if provisioner:
        monkeypatch.setenv("JUPYTER_DEFAULT_PROVISIONER_NAME", provisioner)
    path = book.notebook("a", "# A", "import sys\nprint(sys.executable, sys.version.split()[0])", traced=False)
    result = run_notebooks([NotebookJob(path, {}, "01", "a")], tmp_path / "run", env=book.env)
    assert result.status == "completed"
    nb = nbformat.read(tmp_path / "run" / "01_a.ipynb", as_version=4)
    version = ".".join(map(str, sys.version_info[:3]))
    assert nb.cells[-1].outputs[0].text.split() == [sys.executable, version]
    assert nb.metadata.papermill["kernel"] == {"interpreter": sys.executable, "version": version}
