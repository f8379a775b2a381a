"""The engine records each cell's true status, and the notebook on disk is always complete."""

import asyncio
import contextlib
import errno
import os
import resource
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import nbformat
import papermill
import pytest
from papermill.exceptions import PapermillExecutionError

from swarmbook.base.codes import Code
from swarmbook.base.errors import Interrupted, WorldError
from swarmbook.runner import execution, watchdog
from swarmbook.runner.kernels import KernelPool
from swarmbook.runner.papermill_engine import register
from swarmbook.runner.stop import StopSignals
from swarmbook.testing.errors import raises

register()


def run(path: Path, out: Path | None, **kwargs: Any) -> Any:
    return papermill.execute_notebook(
        str(path), None, engine_name="swarmbook", progress_bar=False, save_path=out, **kwargs
    )


def errors(nb: Any, index: int) -> list[str]:
    return [o.ename for o in nb.cells[index].outputs if o.output_type == "error"]


def expire_cell_timeout_when(condition: Callable[[], bool], monkeypatch: pytest.MonkeyPatch) -> None:
    """Freeze the engine's clock, and advance it by an hour once the condition holds."""
    monkeypatch.setattr(execution, "time", SimpleNamespace(monotonic=lambda: 3600.0 if condition() else 0.0))


@pytest.mark.slow
def test_a_successful_notebook_is_saved_with_its_metadata(book: Any, tmp_path: Path) -> None:
    out = tmp_path / "out.ipynb"
    path = book.notebook("a", "# A", "@parameters x = 1", "print(x)", "# end", "")
    run(path, out, parameters={"x": 5})
    # The notebook has 6 cells, including the injected parameters.
    assert book.statuses(out, "a")[1:] == ["completed"] * 5
    nb = nbformat.read(out, as_version=4)
    record = nb.metadata.papermill
    assert (record.status, record.exception, record.parameters.x) == ("completed", None, 5)
    assert record.output_path == str(out) and record.kernel_seconds > 0 and record.duration > 0
    assert nb.cells[3].outputs[0].text == "5\n"
    assert set(nb.cells[3].metadata.papermill) == {"status", "start_time", "end_time", "duration", "exception"}
    assert [p.name for p in tmp_path.iterdir() if p.name.startswith(".")] == []


@pytest.mark.slow
@pytest.mark.parametrize("source", ["1\n2", "1\n1 / 0"], ids=["completed", "failed"])
def test_a_finished_notebook_has_jupyters_layout(book, tmp_path, source):
    out = tmp_path / "out.ipynb"
    with contextlib.suppress(PapermillExecutionError):
        run(book.notebook("a", source), out)
    assert out.read_text() == nbformat.writes(nbformat.read(out, as_version=4)) + "\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cell", "status", "ename", "kwargs"),
    [
        ("1/0", "failed", "ZeroDivisionError", {}),
        ("import os; os.kill(os.getpid(), 9)", "kernel-died", "DeadKernel", {}),
        ("import time; time.sleep(30)", "timeout", "CellTimeout", {"timeout": 3}),
        ("import sys; sys.exit(0)", "failed", "SystemExit", {}),
    ],
)
def test_cells_after_a_failure_are_marked_not_run(
    book: Any,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    cell: str,
    status: str,
    ename: str,
    kwargs: dict[str, Any],
) -> None:
    if status == "timeout":
        expire_cell_timeout_when(lambda: book.trace.exists() and 2 in book.seen("begin", "a"), monkeypatch)
    out = tmp_path / "out.ipynb"
    path = book.notebook("a", "# A", "1", cell, "# between", "2", "# end")
    with pytest.raises(PapermillExecutionError) as caught:
        run(path, out, **kwargs)
    assert caught.value.ename == ename
    assert book.statuses(out, "a") == ["completed", "completed", status, "not-run", "not-run", "not-run"]
    nb = nbformat.read(out, as_version=4)
    assert nb.metadata.papermill.status == status and nb.metadata.papermill.exception is True
    assert nb.cells[2].metadata.papermill.exception is True and errors(nb, 2)[0] == ename
    assert nb.cells[4].outputs == []
    if status == "kernel-died":
        assert "SIGKILL" in nb.cells[2].outputs[-1].evalue


LOSSES = {
    "the request": "async def lost(*_): pass\nget_ipython().kernel.shell_handlers['execute_request'] = lost",
    "the answer": """
send = get_ipython().kernel.session.send
def lose(stream, kind, *args, **more):
    return {"content": {"status": "ok"}} if kind == "execute_reply" else send(stream, kind, *args, **more)
async def lost(*args, execute=get_ipython().kernel.execute_request):
    get_ipython().kernel.session.send = lose
    await execute(*args)
get_ipython().kernel.shell_handlers["execute_request"] = lost
""",
}


@pytest.mark.slow
@pytest.mark.parametrize("what", LOSSES)
def test_a_cell_fails_if_the_request_to_its_kernel_or_the_reply_is_lost(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, what: str
) -> None:
    """Observed in kill tests: an interrupt between two cells made the kernel drop a request, and the run hung."""
    monkeypatch.setattr(watchdog, "PING_INTERVAL_S", 0.5)
    monkeypatch.setattr(watchdog, "GRACE_S", 0.5)
    out, ran = tmp_path / "out.ipynb", tmp_path / "ran"
    path = book.notebook("a", LOSSES[what], f"open({str(ran)!r}, 'w').close()", "3", traced=False)
    with pytest.raises(PapermillExecutionError) as caught:
        run(path, out, grace=0.2)
    assert caught.value.ename == "LostCell" and ran.exists() == (what == "the answer")
    assert [cell.metadata.papermill.status for cell in nbformat.read(out, as_version=4).cells] == [
        "completed",
        "failed",
        "not-run",
    ]


@pytest.mark.slow
def test_the_watchdog_does_not_abort_a_slow_cell(book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watchdog, "PING_INTERVAL_S", 0.2)
    monkeypatch.setattr(watchdog, "GRACE_S", 0.2)
    out = tmp_path / "out.ipynb"
    slept = tmp_path / "slept"

    class Listener:
        def cell_waiting(self, cell: Any, index: int, seconds: float) -> None:
            # After the sleep, the kernel really is idle, and a busy computer may be slow to read the reply.
            if slept.exists():
                monkeypatch.setattr(watchdog, "GRACE_S", 60.0)

    run(book.notebook("a", f"import os, time; time.sleep(4); os.mkdir({str(slept)!r})", "2"), out, listener=Listener())
    assert book.statuses(out, "a") == ["completed", "completed"]


@pytest.mark.slow
def test_a_timed_out_cell_runs_its_finally_block(book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    out = tmp_path / "out.ipynb"
    entered = tmp_path / "entered"
    expire_cell_timeout_when(entered.exists, monkeypatch)
    cell = f"import os, time\ntry:\n    os.mkdir({str(entered)!r})\n    time.sleep(30)\nfinally:\n    print('fixed')"
    path = book.notebook("a", cell)
    with pytest.raises(PapermillExecutionError):
        run(path, out, timeout=3)
    nb = nbformat.read(out, as_version=4)
    assert "fixed" in "".join(o.get("text", "") for o in nb.cells[0].outputs)


@pytest.mark.slow
def test_a_cell_that_ignores_interrupts_is_killed_with_its_children(book: Any, tmp_path: Path, gone: Any) -> None:
    out = tmp_path / "out.ipynb"
    stubborn = "while True:\n    try:\n        time.sleep(60)\n    except KeyboardInterrupt:\n        pass"
    path = book.notebook(
        "a",
        f"import os, time, subprocess\nc = subprocess.Popen(['sleep', '60'])\nprint(os.getpid(), c.pid, flush=True)\n{stubborn}",
        "2",
    )
    stop, pids = StopSignals(), []

    class Watch:
        def cell_output(self, cell: Any, index: int, output: Any) -> None:
            pids.extend(int(word) for word in output.text.split())
            threading.Timer(0.1, stop.request, [signal.SIGTERM]).start()

    with pytest.raises(Interrupted, match="SIGTERM"):
        run(path, out, grace=0.3, stop=stop, listener=Watch())
    assert book.statuses(out, "a") == ["interrupted", "not-run"]
    assert errors(nbformat.read(out, as_version=4), 0) == ["Interrupted"]
    assert len(pids) == 2 and all(gone(pid) for pid in pids)


@pytest.mark.slow
def test_a_kernel_joins_threads_and_runs_atexit_before_exiting(book: Any, tmp_path: Path) -> None:
    log = tmp_path / "said"
    cell = f"""
import atexit, threading, time
def say(word):
    time.sleep(0.1)
    with open({str(log)!r}, "a") as stream:
        stream.write(word)
atexit.register(say, "atexit ")
threading.Thread(target=say, args=("thread ",)).start()
"""
    run(book.notebook("a", cell), tmp_path / "out.ipynb")
    assert log.read_text() == "thread atexit "


def test_no_cell_runs_if_a_stop_was_requested_before_the_notebook_starts(book: Any, tmp_path: Path) -> None:
    stop = StopSignals()
    stop.request()
    with pytest.raises(Interrupted):
        run(book.notebook("a", "# A", "1"), tmp_path / "out.ipynb", stop=stop)
    assert book.statuses(tmp_path / "out.ipynb", "a") == ["not-run", "not-run"]


def test_no_cell_is_completed_if_the_kernel_does_not_start(book: Any, tmp_path: Path) -> None:
    with raises(Code.UNEXPECTED, "none-such", "NoSuchKernel"):
        run(book.notebook("a", "# A", "1"), tmp_path / "out.ipynb", kernel_name="none-such", language="python")
    assert book.statuses(tmp_path / "out.ipynb", "a") == ["not-run", "not-run"]


@pytest.mark.slow
@pytest.mark.parametrize("failing", [1, 3, 4])
def test_a_save_that_fails_keeps_the_last_good_version(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, failing: int
) -> None:
    calls, write = [], execution.write_atomic

    def full(path: Path, content: str) -> None:
        calls.append(path)
        if len(calls) >= failing:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        write(path, content)

    monkeypatch.setattr(execution, "write_atomic", full)
    out = tmp_path / "out.ipynb"
    with raises(Code.UNEXPECTED, "df -h") as caught:
        run(book.notebook("a", "1", "2"), out)
    assert "No space left" in str(caught.value) and str(out) in str(caught.value)
    assert book.seen("begin", "a") == (set() if failing < 3 else {0})
    if failing > 1:
        nb = nbformat.read(out, as_version=4)
        done = [cell.metadata.papermill.status for cell in nb.cells]
        assert done == (["running", "pending"] if failing == 3 else ["completed", "pending"])
    else:
        assert not out.exists()


@contextlib.contextmanager
def limited_disk(disk: Path) -> Iterator[str]:
    """Limit writes to 64 KiB with a small tmpfs, or with an rlimit if mounting fails. Yield the error message."""
    mounting = ["mount", "-t", "tmpfs", "-o", "size=64k", "none", str(disk)]
    if os.geteuid() == 0 and subprocess.run(mounting, capture_output=True, check=False).returncode == 0:
        try:
            yield "No space left"
        finally:
            subprocess.run(["umount", str(disk)], check=True)
        return
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (64 << 10, before[1]))
    try:
        yield os.strerror(errno.EFBIG)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)


@pytest.mark.slow
def test_a_full_disk_keeps_the_last_saved_notebook(book: Any, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    with limited_disk(disk) as words:
        out = disk / "out.ipynb"
        with pytest.raises(WorldError, match=words):
            run(book.notebook("a", "1", "print('x' * 200_000)", "3"), out)
        nb = nbformat.read(out, as_version=4)
        assert [c.metadata.papermill.status for c in nb.cells] == ["completed", "running", "pending"]
        assert [p.name for p in disk.iterdir()] == ["out.ipynb"]


def test_saving_a_notebook_to_a_named_pipe_writes_to_it_instead_of_replacing_it(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    try:
        execution.save_notebook(nbformat.v4.new_notebook(), pipe)
        assert os.read(reader, 100).startswith(b"{") and pipe.is_fifo()
    finally:
        os.close(reader)


@pytest.mark.slow
def test_a_running_notebook_is_autosaved_even_if_its_listener_raises_errors(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(execution, "AUTOSAVE_S", 0.0)
    monkeypatch.setattr(execution, "_TICK_S", 0.05)
    out, seen, events = tmp_path / "out.ipynb", [], []
    release = tmp_path / "release"

    class Broken:
        def cell_started(self, cell: Any, index: int, total: int) -> None:
            events.append(("started", index, total))
            raise ValueError

        def cell_waiting(self, cell: Any, index: int, seconds: float) -> None:
            nb = nbformat.read(out, as_version=4)
            seen.append((nb.cells[1].metadata.papermill.status, "".join(o.text for o in nb.cells[1].outputs)))
            if ("running", "early\n") in seen or seconds > 60:
                release.touch()
            raise ValueError

        def cell_finished(self, cell: Any, index: int, total: int, status: str, seconds: float) -> None:
            events.append((status, index, total))
            raise ValueError

    cell = f"import os, time\nprint('early', flush=True)\nwhile not os.path.exists({str(release)!r}): time.sleep(0.02)"
    run(book.notebook("a", "# A", cell), out, listener=Broken(), timeout=120)
    assert ("running", "early\n") in seen
    assert events == [("started", 1, 2), ("completed", 1, 2)]
    assert book.statuses(out, "a") == ["completed", "completed"]


@pytest.mark.slow
def test_even_a_read_only_cell_is_saved_as_running_before_it_starts(book: Any, tmp_path: Path) -> None:
    out, seen = tmp_path / "out.ipynb", []

    class Listener:
        def cell_started(self, cell: Any, index: int, total: int) -> None:
            seen.append([each.metadata.papermill.status for each in nbformat.read(out, as_version=4).cells])

    nb = nbformat.read(path := book.notebook("a", "1", "2"), as_version=4)
    nb.cells[0].metadata.tags = ["bootstrap", "explore"]
    nbformat.write(nb, path)
    run(path, out, listener=Listener())
    assert seen == [["running", "pending"], ["completed", "running"]]


@pytest.mark.slow
def test_papermill_accepts_a_relative_path_inside_a_running_event_loop(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "else").mkdir()
    path = book.notebook("a", "import os; print(os.getcwd())")

    async def within() -> None:
        papermill.execute_notebook(str(path), "out.ipynb", engine_name="swarmbook", cwd="else", progress_bar=True)

    asyncio.run(within())
    assert book.statuses(tmp_path / "out.ipynb", "a") == ["completed"]
    assert nbformat.read("out.ipynb", as_version=4).cells[0].outputs[0].text.strip() == str(tmp_path / "else")
    assert list((tmp_path / "else").iterdir()) == []


@pytest.mark.slow
def test_a_kernel_starts_even_if_tmpdir_is_too_long_for_a_socket_path(
    book: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    far = tmp_path / ("d" * 60) / ("e" * 60)
    far.mkdir(parents=True)
    monkeypatch.setattr(tempfile, "tempdir", str(far))
    run(book.notebook("a", "1"), tmp_path / "out.ipynb", env={"TMPDIR": "/tmp"})
    assert list(far.iterdir()) == []


@pytest.mark.slow
def test_kernels_that_are_started_in_advance_share_no_state(book: Any, tmp_path: Path, gone: Any) -> None:
    cell = "import os\nprint(os.getpid(), 'left' in dir(), 'swarmbook' in dir(), os.environ['MARK'])\nleft = 1"
    path = book.notebook("a", cell, traced=False)
    pids = []
    with KernelPool(env={**book.env, "MARK": "m"}, notebooks=3) as pool:
        pool.warm()
        for index in range(3):
            nb = run(path, tmp_path / f"{index}.ipynb", pool=pool)
            pid, left, imported, mark = nb.cells[0].outputs[0].text.split()
            assert (left, imported, mark) == ("False", "False", "m")
            assert nb.cells[0].execution_count == 1
            pids.append(int(pid))
        home = pool._folder
    assert len(set(pids)) == 3 and all(gone(pid) for pid in pids)
    assert home is not None and not home.exists()


@pytest.mark.slow
def test_a_prestarted_kernel_that_died_is_not_used(book: Any, tmp_path: Path, until: Any) -> None:
    path = book.notebook("a", "import time; time.sleep(1)", "2", traced=False)
    with KernelPool(notebooks=2) as pool:
        pool.warm()
        kernel = pool.run(pool._next[1])  # type: ignore[index]
        os.kill(kernel.km.provisioner.pid, signal.SIGKILL)
        until(lambda: not pool.run(kernel.alive()))
        nb = run(path, tmp_path / "out.ipynb", pool=pool)
    assert [c.metadata.papermill.status for c in nb.cells] == ["completed", "completed"]


@pytest.mark.slow
def test_the_engine_works_as_a_papermill_entry_point(book: Any, tmp_path: Path) -> None:
    site = tmp_path / "site"
    info = site / "swarmbook_engine-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: swarmbook-engine\nVersion: 1\n")
    (info / "entry_points.txt").write_text(
        "[papermill.engine]\nswarmbook = swarmbook.runner.papermill_engine:SwarmbookEngine\n"
    )
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(site), book.env["PYTHONPATH"]])}
    # Import the engine's module before papermill, to check that papermill can still load the entry point from it.
    check = "import swarmbook.runner.papermill_engine as e, papermill.engines as p; assert p.papermill_engines._engines['swarmbook']"
    subprocess.run([sys.executable, "-c", check], env=environment, check=True)
    path, out = book.notebook("a", "# A", "import os; os._exit(1)", "2"), tmp_path / "out.ipynb"
    command = [sys.executable, "-m", "papermill", "--engine", "swarmbook", "--log-output", str(path), str(out)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.returncode == 1 and "DeadKernel" in done.stderr and "exit code 1" in done.stderr
    nb = nbformat.read(out, as_version=4)
    ours = [c.metadata.papermill.status for c in nb.cells if "papermill" in c.metadata]
    assert ours == ["completed", "kernel-died", "not-run"]  # papermill puts its own note above the failed cell


@pytest.mark.slow
def test_a_kernel_does_not_import_another_swarmbook_from_its_working_directory(book: Any, tmp_path: Path) -> None:
    (tmp_path / "home" / "swarmbook").mkdir(parents=True)
    (tmp_path / "home" / "swarmbook" / "__init__.py").write_text("raise ImportError('of another version')\n")
    path = book.notebook("a", "import os, swarmbook.notebook\nprint(os.getcwd(), swarmbook.__file__)")
    nb = run(path, tmp_path / "out.ipynb", kernel_cwd=tmp_path / "home")
    assert nb.cells[0].outputs[0].text.split() == [str(tmp_path / "home"), str(book.root / "swarmbook" / "__init__.py")]
