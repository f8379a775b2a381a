"""Fixtures for the live tests, which run the ``swarmbook`` command in subprocesses against real labs.

Conventions:

- Files are independent of each other. Each creates its labs with ``make_lab``, which removes them after the file's last
  test.
- The tests in a file share a lab and run in order, so a test may rely on the state that an earlier one left.
- A test that needs a complete cluster calls :meth:`Lab.ensure_built`, which builds it on first use. Such a test can be run
  alone with ``pytest -k``.
- Tests wait with :func:`until` instead of sleeping, and inspect nodes through :class:`Machine`, independently of
  swarmbook.
- When a test fails, the members' logs are added to its report and saved in ``test-results/witness/``.
"""

import contextlib
import fcntl
import json
import os
import re
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

import swarmbook
from swarmbook.docker.containers import exec_in_container
from swarmbook.providers.lab.requirements import find_lab_problem
from swarmbook.providers.softlayer.simulator.service import lab_name

# The tests use the installed package and the notebooks next to it.
ROOT = Path(swarmbook.__file__).resolve().parents[1]
LABEL = "swarmbook.cluster"
#: The files that are quickest in `make test-live`. They start last, so that it does not end with one worker running alone.
QUICKEST_FILES = {"test_build_failures", "test_ownership"}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    here = Path(__file__).parent
    items.sort(key=lambda item: item.path.stem in QUICKEST_FILES)
    for item in items:
        if here in item.path.parents:
            item.add_marker(pytest.mark.live)
            # Ignore unclosed sockets. They can only come from the Docker SDK (seen once, on a busy engine), because the
            # code under test runs in other processes.
            item.add_marker(pytest.mark.filterwarnings("ignore:unclosed <socket:ResourceWarning"))
            item.add_marker(
                pytest.mark.filterwarnings(
                    "ignore:Exception ignored in. <socket:pytest.PytestUnraisableExceptionWarning"
                )
            )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and report.when in ("setup", "call"):
        from .witness import attach_logs  # imported here to avoid a cycle

        attach_logs(item, report)
    return report


@dataclass(frozen=True)
class Done:
    """The exit code and output of a finished command."""

    command: str
    code: int
    out: str
    err: str

    @property
    def output(self) -> str:
        return self.out + self.err

    def __str__(self) -> str:
        return f"\n$ {self.command}\n{self.out}{self.err}[exit {self.code}]"

    def expect(self, code: int, *parts: str) -> Done:
        """Assert the exit code, and that the output contains every string in ``parts`` and no traceback."""
        assert self.code == code, f"exit {self.code}, expected {code}:{self}"
        # The output's hints name the real parameter file. An expected string may use PARAMS in place of that name.
        generic = re.sub(r"(swarmbook [a-z-]+) \S+\.yaml", r"\1 PARAMS", self.output)
        for part in parts:
            assert part in self.output or part in generic, f"the output lacks {part!r}:{self}"
        assert "Traceback" not in self.output, f"the output contains a traceback:{self}"
        return self

    def refused(self, code: int, *parts: str) -> Done:
        """Like :meth:`expect`, and also assert that the error has its ``where:`` and ``next:`` lines."""
        return self.expect(code, "where:", "next:", *parts)

    @property
    def json(self) -> Any:
        try:
            return json.loads(self.out)
        except ValueError:
            raise AssertionError(f"not JSON:{self}") from None


def program(name: str) -> list[str]:
    """Return the command line for a program in this virtual environment."""
    path = Path(sys.executable).parent / name
    assert path.exists(), f"{path} is missing: pip install -e '.[test]'"
    return [str(path)]


#: Default timeout for a wait, in seconds: far more than a busy machine needs, and less than a test's timeout.
BOUND_S = 300.0
#: Timeout for a command, in seconds. On a new machine, the first command also builds the images.
COMMAND_S = 900.0
#: Seconds within which the Jupyter kernels of a killed run must exit. Each kernel checks once a second whether its
#: parent process still exists.
SOON_S = 60.0


def until(
    what: Callable[[], Any],
    *,
    timeout: float = BOUND_S,
    pause: float = 0.05,
    why: str | Callable[[], str] = "the condition did not become true",
) -> Any:
    """Poll ``what`` until it returns a true value, and return that value. Fail with ``why`` after the timeout."""
    limit = time.monotonic() + timeout
    while not (found := what()):
        assert time.monotonic() < limit, why if isinstance(why, str) else why()
        time.sleep(pause)
    return found


def free_ports(count: int) -> list[int]:
    """Return loopback ports that are currently unused."""
    with contextlib.ExitStack() as stack:
        listeners = [
            stack.enter_context(contextlib.closing(socket.create_server(("127.0.0.1", 0)))) for _ in range(count)
        ]
        return [int(listener.getsockname()[1]) for listener in listeners]


class Running:
    """A command that runs in the background. Its output goes to a file, because a pipe could fill up."""

    def __init__(self, command: list[str], env: Mapping[str, str], cwd: Path, log: Path) -> None:
        self.command, self._log = " ".join(command), log
        with log.open("wb") as sink:
            self.process = subprocess.Popen(
                command, env=env, cwd=cwd, stdin=subprocess.DEVNULL, stdout=sink, stderr=sink
            )

    @property
    def output(self) -> str:
        return self._log.read_text(errors="replace")

    def until(self, what: Callable[[], Any], pause: float = 0.02) -> Any:
        """Wait for a condition. Fail if the command exits first."""

        def poll() -> Any:
            found = what()
            if not found and self.process.poll() is not None:
                raise AssertionError(f"the command exited before the condition became true:{self._done()}")
            return found

        limit = time.monotonic() + BOUND_S
        while not (found := poll()):
            assert time.monotonic() < limit, f"the condition did not become true:\n{self.output}"
            time.sleep(pause)
        return found

    def send(self, signum: signal.Signals) -> Done:
        self.process.send_signal(signum)
        return self.wait()

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Pause the process for the duration of the context."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def wait(self, timeout: float = COMMAND_S) -> Done:
        try:
            self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise AssertionError(f"still running after {timeout:g} s:{self._done()}") from None
        return self._done()

    def _done(self) -> Done:
        code = self.process.returncode
        return Done(self.command, -1000 if code is None else code, self.output, "")


class Machine:
    """A lab machine, accessed through the host's Docker Engine instead of through swarmbook."""

    def __init__(self, docker: Any, container: str) -> None:
        self._docker, self.container = docker, container

    @property
    def exists(self) -> bool:
        return bool(self._docker.api.containers(all=True, filters={"name": f"^/{self.container}$"}))

    @property
    def running(self) -> bool:
        return bool(self._docker.api.containers(filters={"name": f"^/{self.container}$"}))

    def inspect(self) -> dict[str, Any]:
        found: dict[str, Any] = self._docker.api.inspect_container(self.container)
        return found

    def try_sh(self, script: str) -> tuple[int, str]:
        """Run a script, and return its exit code and output."""
        code, output = exec_in_container(self._docker.api, self.container, ["sh", "-c", f"(\n{script}\n) 2>&1"])
        return code, output.decode(errors="replace").strip()

    def sh(self, script: str) -> str:
        code, output = self.try_sh(script)
        assert code == 0, f"on {self.container}: {script}\n{output}\n[exit {code}]"
        return output

    def signal_agent(self, signal_name: str) -> None:
        """Send STOP or CONT to the member's agent, and to the supervisor, which would restart a frozen agent."""
        assert self.sh(f"pkill -{signal_name} --count -f '[g]alera-(entrypoint|agent)'") == "2"

    def stop(self) -> None:
        self._docker.api.stop(self.container, timeout=30)

    def start(self) -> None:
        self._docker.api.start(self.container)

    def wait_for_ssh(self) -> None:
        until(lambda: self.try_sh("systemctl -q is-active ssh")[0] == 0, pause=0.2, why="sshd did not start")


def environment(home: Path) -> dict[str, str]:
    """Return this process's environment with ``home`` as SWARMBOOK_HOME, and without other SWARMBOOK_ variables."""
    kept = {key: value for key, value in os.environ.items() if not key.startswith("SWARMBOOK_")}
    # Subprocesses must not inherit the warning settings, the flags of the calling make, or the terminal size that
    # readline exports in pytest's workers.
    for key in ("PYTHONWARNINGS", "MAKEFLAGS", "MFLAGS", "MAKELEVEL", "COLUMNS", "LINES"):
        kept.pop(key, None)
    return {**kept, "SWARMBOOK_HOME": str(home)}


#: The parameters of a small lab in which every member accepts writes. It builds faster than the default cluster.
NO_PROFILE = {
    "with_endpoint": False,
    "mariadb_binlog_days": 0,
    "with_watch": False,
    "with_backups": False,
    "mariadb_sizing": "manual",
}

#: The database administrator's account, which logs in with a certificate. Tests use it to inspect the database.
ADMIN = "dba"


def _is_interactive_run(run: Path) -> bool:
    ledger = run / "ledger.jsonl"
    return ledger.is_file() and '"note":"BY HAND' in ledger.read_text().partition("\n")[0]


class Lab:
    """A project directory and the lab of one cluster.

    ``notebooks/`` and ``params/`` are created in ``home``, unless another lab has already done so.
    With ``defaults``, the lab is the cluster that users get. Otherwise it starts from ``NO_PROFILE``.
    """

    def __init__(self, home: Path, docker: Any, nodes: list[str], *, defaults: bool = False, **params: Any) -> None:
        self.home, self.docker = home, docker
        self.name = f"t-{secrets.token_hex(3)}"
        self.params = {
            "cluster": self.name,
            "nodes": nodes,
            "overlay_network": "backend",
            "mariadb_admin": ADMIN,
            # Use Debian's Consul, which needs no download. Unless it is selected explicitly, swarmbook refuses to run
            # it as a client agent on workers.
            "consul_source": "debian",
            **({} if defaults else NO_PROFILE),
            **params,
        }
        self._running: list[Running] = []
        self._built: Done | None = None
        self._dirty = False
        self._listed: dict[str, list[dict[str, str]]] = {}
        #: The prefix of this lab's parameter file names.
        self.stem = "lab"
        if (home / "notebooks").exists():  # another lab already uses this project directory
            self.stem = self.name
            return
        shutil.copytree(ROOT / "notebooks", home / "notebooks", ignore=shutil.ignore_patterns(".ipynb_checkpoints"))
        (home / "params").mkdir()

    # -- commands ----------------------------------------------------------------------------------------------

    @property
    def env(self) -> dict[str, str]:
        return environment(self.home)

    def file(self, **changes: Any) -> str:
        """Write a parameter file with these changes, and return its path relative to the project directory."""
        name = "-".join([self.stem, *(key.replace("_", "") for key in changes)])[:60]
        path = Path("params") / f"{name}.yaml"
        (self.home / path).write_text(yaml.safe_dump({**self.params, **changes}, sort_keys=False))
        return str(path)

    def call(
        self,
        command: list[str],
        *,
        input: str | None = None,
        env: Mapping[str, str] | None = None,
        timeout: float = COMMAND_S,
    ) -> Done:
        """Run a command in the project directory, and wait for it."""
        try:
            done = subprocess.run(
                command,
                cwd=self.home,
                env={**self.env, **(env or {})},
                input=input,
                stdin=subprocess.DEVNULL if input is None else None,
                capture_output=True,
                text=True,
                errors="replace",
                timeout=timeout,
                check=False,
            )
        except subprocess.TimeoutExpired as error:
            output = b"".join(part for part in (error.stdout, error.stderr) if isinstance(part, bytes)).decode(
                errors="replace"
            )
            raise AssertionError(f"still running after {timeout:g} s: {' '.join(command)}\n{output}") from None
        return Done(
            " ".join(["swarmbook" if part == program("swarmbook")[0] else part for part in command]),
            done.returncode,
            done.stdout,
            done.stderr,
        )

    def swarmbook(self, *arguments: str, **options: Any) -> Done:
        """Run ``swarmbook ARGUMENTS``."""
        return self.call([*program("swarmbook"), *arguments], **options)

    def book(self, verb: str, *arguments: str, env: Mapping[str, str] | None = None, **changes: Any) -> Done:
        """Run ``swarmbook VERB PARAMS ARGUMENTS``, with ``changes`` applied to the parameters."""
        self._dirty = True
        return self.swarmbook(verb, self.file(**changes), *arguments, env=env)

    def make(self, target: str) -> Done:
        """Run ``make TARGET`` in the repository, with this lab's project directory and parameters."""
        self._dirty = True
        return self.call(["make", "-C", str(ROOT), target, f"PARAMS={self.home / self.file()}"])

    def start(
        self, verb: str, *arguments: str, env: Mapping[str, str] | None = None, log: Path | None = None, **changes: Any
    ) -> Running:
        """Like :meth:`book`, but run the command in the background."""
        self._dirty = True
        command = [*program("swarmbook"), verb, self.file(**changes), *arguments]
        running = Running(
            command, {**self.env, **(env or {})}, self.home, log or self.home / f"out-{len(self._running)}.txt"
        )
        self._running.append(running)
        return running

    def ssh(self, node: str, *command: str, input: str | None = None) -> Done:
        if shutil.which("ssh") is None:
            pytest.skip("no OpenSSH client here")
        return self.swarmbook("ssh", node, *command, input=input)

    # -- inspection --------------------------------------------------------------------------------------------

    def machine(self, node: str) -> Machine:
        return Machine(self.docker, f"swarmbook-{self.name}-{node}")

    def host(self, node: str) -> Machine:
        """Return a host that ``lab-hosts`` created."""
        return Machine(self.docker, f"swarmbook-{self.name}-hosts-{node}")

    @property
    def folder(self) -> Path:
        return self.home / "clusters" / self.name

    @property
    def runs(self) -> list[Path]:
        """The folders of the headless runs, oldest first. Interactive runs are excluded."""
        headless = [path for path in (self.home / "runs" / self.name).glob("*/") if not _is_interactive_run(path)]
        return sorted(headless, key=lambda path: (path.stat().st_ctime_ns, path.name))

    @property
    def last_interactive_run(self) -> Path:
        """The folder of the newest run in a notebook's own kernel."""
        return max(filter(_is_interactive_run, (self.home / "runs" / self.name).glob("*/")))

    def summary(self) -> dict[str, Any]:
        """Return the summary of the last run."""
        found: dict[str, Any] = json.loads((self.runs[-1] / "summary.json").read_text())
        return found

    def secret(self, name: str) -> str:
        return (self.folder / "secrets" / name).read_text().strip()

    def admin(self, cluster: str = "galera") -> ssl.SSLContext:
        """Return a TLS context with the administrator's client certificate."""
        context = ssl.create_default_context(cafile=str(self.ca("database")))
        leaf = self.folder / "pki" / "database" / f"{cluster}.{ADMIN}"
        context.load_cert_chain(f"{leaf}.pem", f"{leaf}.key")
        return context

    def ca(self, purpose: str) -> Path:
        """Return the CA file for ``consul``, ``database``, ``engine`` or ``replication``."""
        return self.folder / "pki" / purpose / "ca.pem"

    def address_of(self, node: str, port: int) -> str:
        """Return the address that ``swarmbook ls`` lists for a node's port. Cached until the inventory changes."""
        inventory = (self.folder / "cluster.json").read_text()
        if inventory not in self._listed:
            self._listed[inventory] = self.swarmbook("ls", "--json", "--cluster", self.name).expect(0).json
        return str(next(row for row in self._listed[inventory] if row["node"] == node)[f"port {port}"])

    def leftovers(self) -> list[str]:
        """Return the containers, volumes and networks that have one of this lab's labels."""
        api, found = self.docker.api, []
        for label_filter in self._label_filters:
            found += [f"container {entry['Names'][0]}" for entry in api.containers(all=True, filters=label_filter)]
            found += [f"volume {entry['Name']}" for entry in api.volumes(filters=label_filter)["Volumes"] or []]
            found += [f"network {entry['Name']}" for entry in api.networks(filters=label_filter)]
        return sorted(found)

    @property
    def _label_filters(self) -> list[dict[str, str]]:
        """Return the label filters for the cluster, this project's SoftLayer simulator, and the ``lab-hosts`` hosts."""
        return [{"label": f"{LABEL}={name}"} for name in (self.name, lab_name(self.home), f"{self.name}-hosts")]

    def kernels(self) -> list[int]:
        """Return the PIDs of the processes that this cluster's runs started and that are still running."""
        mark, found = f"SWARMBOOK_LOCK_OWNER={self.name}:".encode(), []
        home = f"SWARMBOOK_HOME={self.home}\0".encode()
        for folder in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                environ = (folder / "environ").read_bytes()
                # For a forked kernel, /proc shows the fork server's environment, which lacks SWARMBOOK_LOCK_OWNER.
                # Match SWARMBOOK_HOME instead.
                if mark in environ or (home in environ and b"fork_server" in (folder / "cmdline").read_bytes()):
                    found.append(int(folder.name))
        return found

    # -- stages ------------------------------------------------------------------------------------------------

    def ensure_built(self, build: Callable[[], Done] | None = None) -> Done:
        """Build the cluster unless that has been done, assert that the build succeeded, and return its result."""
        if self._built is None:
            self._built = build() if build else self.book("run")
        self._built.expect(0)
        return self._built

    def mark_unbuilt(self) -> None:
        """Make the next call of :meth:`ensure_built` build the cluster again."""
        self._built = None

    # -- cleanup -----------------------------------------------------------------------------------------------

    def close(self) -> None:
        """Remove the lab, whatever its state."""
        for running in self._running:
            if running.process.poll() is None:
                running.process.kill()
                running.process.wait()
        try:
            if self._dirty and (self.leftovers() or self.folder.exists()):
                with contextlib.suppress(AssertionError):
                    self.book("cancel", "--yes")
        finally:
            self._sweep()

    def _sweep(self) -> None:
        """Remove anything that still has this lab's labels, without using swarmbook."""
        api = self.docker.api
        for label_filter in self._label_filters:
            for entry in api.containers(all=True, filters=label_filter):
                name = entry["Names"][0].lstrip("/")
                if entry["State"] == "running":
                    with contextlib.suppress(Exception):
                        Machine(self.docker, name).try_sh("lab-machine detach")
                api.remove_container(name, force=True, v=True)
            for entry in api.volumes(filters=label_filter)["Volumes"] or []:
                api.remove_volume(entry["Name"], force=True)
            for entry in api.networks(filters=label_filter):
                api.remove_network(entry["Id"])


def set_cpu_weight_of_containers(sessions: int) -> None:
    """Give the containers of the tests' own engine as much CPU time as this many sessions get.

    With cgroup v1 and no systemd, all containers together count as one session. Each of the other tests' kernels and
    servers is a session too, so they would starve a lab until its members stop responding.
    """
    cgroup = Path("/sys/fs/cgroup/cpu/docker")
    with contextlib.suppress(OSError):
        cgroup.mkdir(exist_ok=True)
        (cgroup / "cpu.shares").write_text(str(1024 * sessions))


@pytest.fixture(scope="session")
def docker_engine() -> Iterator[Any]:
    """The local Docker Engine. If none is running, swarmbook starts one, and stops it after the tests."""
    import docker
    from docker.errors import DockerException

    if problem := find_lab_problem():
        reason, fix = problem
        pytest.skip(f"no lab is possible, because {reason}; {fix}")

    def client() -> Any:
        found = docker.from_env(timeout=300)
        try:
            found.ping()
        except BaseException:
            found.close()
            raise
        return found

    def call_host_engine(function: str) -> None:
        # Use a separate process, because the engine must not be a child of the test process.
        code = f"from swarmbook.docker import host_engine as h\nfrom swarmbook.base.errors import SwarmbookError\ntry:\n    h.{function}()\nexcept SwarmbookError as e:\n    raise SystemExit(str(e))"
        done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
        if done.returncode:
            pytest.fail(
                f"the live tests need a Docker Engine (without them: pytest -m 'not live')\n{done.stderr}",
                pytrace=False,
            )

    # With several workers (`-n 2`), the first one starts the engine and the last one stops it.
    place = Path(tempfile.gettempdir()) / f"swarmbook-tests-{os.getuid()}"
    with open(f"{place}.users", "a") as users, open(f"{place}.start", "a+") as start:
        fcntl.flock(users, fcntl.LOCK_SH)
        fcntl.flock(start, fcntl.LOCK_EX)
        try:
            found = client()
        except DockerException, OSError:
            call_host_engine("ensure_engine")
            set_cpu_weight_of_containers(3)
            start.write("ours")
            start.flush()
            found = client()
        fcntl.flock(start, fcntl.LOCK_UN)
        yield found
        found.close()
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(users, fcntl.LOCK_EX | fcntl.LOCK_NB)
            start.seek(0)
            if start.read():
                start.truncate(0)
                set_cpu_weight_of_containers(1)
                call_host_engine("stop_own_engine")


@pytest.fixture(scope="module")
def make_lab(docker_engine: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Lab]]:
    """Return a factory for labs, which are removed after the file's last test, even after a failure."""
    labs: list[Lab] = []

    def make(nodes: list[str], *, beside: Lab | None = None, **params: Any) -> Lab:
        home = beside.home if beside else tmp_path_factory.mktemp("home")
        labs.append(Lab(home, docker_engine, nodes, **params))
        return labs[-1]

    yield make
    # A standby lab uses the network of an earlier lab, which can be removed only afterwards.
    for lab in reversed(labs):
        lab.close()
    left = {lab.name: lab.leftovers() for lab in labs}
    assert not any(left.values()), f"left behind: {left}"


class Watch:
    """Records the command lines and environments of all local processes, including those in the lab's machines."""

    def __init__(self) -> None:
        self.seen: set[bytes] = set()
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._collect, daemon=True)

    def _collect(self) -> None:
        while not self._done.wait(0.15):
            for folder in os.scandir("/proc"):
                if folder.name.isdigit():
                    for name in ("cmdline", "environ"):
                        with contextlib.suppress(OSError):
                            self.seen.add(Path(folder.path, name).read_bytes())

    def __enter__(self) -> Watch:
        self._thread.start()
        return self

    def __exit__(self, *exc: object) -> None:
        self._done.set()
        self._thread.join()


@pytest.fixture(scope="session")
def watch() -> type[Watch]:
    return Watch
