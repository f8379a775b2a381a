"""Fixtures for the unit tests, which use no Docker, no network beyond loopback, and a temporary project."""

import getpass
import json
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from swarmbook.base import secrets
from swarmbook.base.errors import EngineUnavailable
from swarmbook.book.book import Book
from swarmbook.docker import host_engine
from swarmbook.docker.api import Engine
from swarmbook.images import builder
from swarmbook.model.checks import Check
from swarmbook.model.ledger import Ledger
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.phases import PHASES
from swarmbook.model.plan import Plan
from swarmbook.model.results import NotebookJob, NotebookRecord, RunResult, StepRecord
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.phases import planner
from swarmbook.providers.lab import provider
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.signing import SigningKey
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster

from .sshd import Server

if TYPE_CHECKING:
    from .ec2 import Account

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty project directory, isolated from the user's environment."""
    for name in (
        "SWARMBOOK_RUN_DIR",
        "SWARMBOOK_LOCK_OWNER",
        "SWARMBOOK_DEBUG",
        "SWARMBOOK_SIGNING_KEY",
        "SWARMBOOK_ALLOWED_SIGNERS",
    ):
        monkeypatch.delenv(name, raising=False)
    for name in ("GIT_CONFIG_GLOBAL", "GIT_CONFIG_SYSTEM"):
        monkeypatch.setenv(name, "/dev/null")
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    # Point Docker at a missing socket, so that no test can reach or start an engine.
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")
    monkeypatch.setattr(host_engine, "local_engine_environment", dict)
    for function_name in ("install_packages", "_start"):
        monkeypatch.setattr(host_engine, function_name, _no_engine)
    # Disable fsync, which would take 5% of the unit tests' time. No test depends on real durability.
    monkeypatch.setattr("os.fsync", lambda _: None)
    # Stub the engine check, because its result depends on the user who runs the tests.
    monkeypatch.setattr(builder, "check_engine_available", lambda: Check("here", "engine", "", "", True))
    return tmp_path


def _no_engine(*_: object) -> Engine:
    raise EngineUnavailable("no engine is started by a test", where="here", next="none")


@pytest.fixture(autouse=True)
def _known_secrets() -> Iterator[None]:
    before, names = set(secrets._registered_secrets), set(secrets._exempt_names)
    secrets._exempt_names.clear()
    yield
    secrets._exempt_names.update(names)
    with secrets._lock:
        secrets._watched.clear()
    secrets._folder_mtimes.clear()
    secrets._registered_secrets.clear()
    secrets._registered_secrets.update(before)


@pytest.fixture(scope="session")
def root() -> Path:
    """The root folder of the repository."""
    return ROOT


@pytest.fixture
def old_project(tmp_path: Path) -> Callable[[str], Path]:
    """Creates a project with the `swarmbook init` of an earlier commit."""

    def make(commit: str) -> Path:
        lookup = subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True, check=False)
        if lookup.returncode:
            pytest.skip("the git history is missing; use a full clone, or run: git fetch --unshallow")
        source, project = tmp_path / "source", tmp_path / "project"
        source.mkdir()
        parts = ["swarmbook", "notebooks", "params", "docs", "pyproject.toml"]
        archive = subprocess.run(["git", "archive", commit, *parts], cwd=ROOT, stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x"], cwd=source, input=archive.stdout, check=True)
        init = [sys.executable, "-c", "from swarmbook.cli import main; main()", "init", str(project)]
        subprocess.run(init, cwd=source, check=True)  # `python -c` imports the old version from the working directory
        version = json.loads((project / ".swarmbook.json").read_text())["version"]
        assert f'__version__ = "{version}"' in (source / "swarmbook" / "__init__.py").read_text()
        return project

    return make


@pytest.fixture(scope="session")
def node() -> Callable[..., Node]:
    """A factory for the nodes sw1, sw2 and so on, whose addresses are derived from their number."""

    def make(name: str = "sw1", **other: object) -> Node:
        number = int(name.rpartition("sw")[2])
        fields = {
            "id": f"id{number}", "private_address": f"10.9.0.{number}", "public_address": f"192.0.2.{number}",
            "ssh": Endpoint("127.0.0.1", 2200 + number), "host_key": f"ssh-ed25519 AAAA{number}", "disk": "/dev/disk/second",
        }  # fmt: skip
        return Node(name, **{**fields, **other})  # type: ignore[arg-type]

    return make


@pytest.fixture
def open_book(node: Callable[..., Node]) -> Iterator[Callable[..., Book]]:
    """A factory for books with four nodes by default. The books are closed after the test."""
    books: list[Book] = []

    def make(phase: str, nodes: Sequence[str] = ("sw1", "sw2", "sw3", "sw4"), **params: Any) -> Book:
        names = list(nodes)
        Cluster("lab").save_nodes([node(name) for name in names], "lab")
        books.append(Book(phase, Params(nodes=names, **params)))
        return books[-1]

    yield make
    for book in books:
        book.close()


RECORDED = (Check("sw1", "mounted", "yes", "yes", True), Check("sw2", "mounted", "yes", "yes", True))


def recorded(
    cluster: Cluster,
    name: str = "one",
    *,
    checks: Sequence[Check] = RECORDED,
    parameters: Mapping[str, Any] | None = None,
    steps: int = 1,
    status: str = "completed",
    signing: SigningKey | None = None,
) -> Path:
    """Write a run folder as `swarmbook run` would, without a kernel.

    The run has two notebooks. If the first one fails, the second is not run.
    """
    folder = cluster.root / "runs" / cluster.name / name
    folder.mkdir(parents=True)
    evidence, ledger = RunRecorder(folder, cluster, signing), Ledger(folder)
    chapters = [
        NotebookJob(cluster.root / "none.ipynb", {}, "02", "post_provision"),
        NotebookJob(cluster.root / "none.ipynb", {}, "05", "verify_swarm"),
    ]
    evidence.run_began(chapters, parameters or {"nodes": ["sw1", "sw2"], "mariadb_password": "generate"})
    records = []
    for chapter in chapters:
        if records and status != "completed":
            records.append(NotebookRecord(chapter.number, chapter.name, "not-run", notebook=chapter.notebook))
            continue
        evidence.notebook_began(chapter)
        done = []
        for number in range(steps):
            evidence.step_began(chapter, f"Step {number}")
            ledger.extend(
                [
                    ("command", {"host": "sw1", "text": "true", "exit": 0, "seconds": 0.1}),
                    *(("check", asdict(check)) for check in checks),
                ]
            )
            done.append(StepRecord(chapter.number, chapter.name, f"Step {number}", status, 2, 1, len(checks), 0, 0.5))
            evidence.step_ended(done[-1])
        notebook = {
            "cells": [{"cell_type": "code", "source": chapter.name, "metadata": {}}],
            "metadata": {"papermill": {"status": status}},
        }
        (folder / chapter.notebook).write_text(json.dumps(notebook))
        error = None if status == "completed" else {"ename": "CheckFailed", "evalue": "one of two"}
        records.append(
            NotebookRecord(
                chapter.number, chapter.name, status, 1.0, notebook=chapter.notebook, steps=tuple(done), error=error
            )
        )
        evidence.notebook_ended(records[-1])
    result = RunResult(folder, status, 0 if status == "completed" else 1, 2.0, tuple(records))
    (folder / "summary.json").write_text(json.dumps(result.to_json()))
    evidence.run_ended(result)
    return folder


@pytest.fixture(scope="session", name="recorded")
def _recorded() -> Callable[..., Path]:
    return recorded


@pytest.fixture
def cluster(home: Path, node: Callable[..., Node]) -> Cluster:
    """A two-node cluster in the test's project directory."""
    cluster = Cluster("lab", home)
    cluster.save_nodes([node("sw1"), node("sw2")], "lab")
    return cluster


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    server = Server(tmp_path_factory.mktemp("sshd"))
    yield server
    server.stop()


@pytest.fixture
def fleet(server: Server, node: Callable[..., Node]) -> Iterator[Callable[..., Fleet]]:
    """A factory for fleets whose nodes all point to the test sshd."""
    opened: list[Fleet] = []

    def make(*names: str, host_key: str = "", port: int = 0, **other: Any) -> Fleet:
        cluster = Cluster("lab")
        generate_key(cluster.key_file, "test")
        server.authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
        nodes = [
            node(name, ssh=Endpoint("127.0.0.1", port or server.port), host_key=host_key or server.key, user=getpass.getuser(), **other)
            for name in names or ("sw1",)
        ]  # fmt: skip
        cluster.save_nodes(nodes, "test")
        opened.append(Fleet(cluster, nodes, Transcript()))
        return opened[-1]

    yield make
    for each in opened:
        each.close()


@pytest.fixture
def from_nothing(home: Path, root: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Plan]:
    """A factory for plans that start from an empty project, which has only the notebooks and no Docker Engine."""
    (home / "notebooks").symlink_to(root / "notebooks")
    monkeypatch.setattr(provider, "local_engine", lambda: None)
    monkeypatch.setattr(provider, "ensure_engine", _forbidden)

    def make(numbers: list[str] | None = None, **params: Any) -> Plan:
        return planner.make_plan(
            Params(**params), numbers or [n for n in PHASES if "01" <= n <= "09"], Cluster("lab", home)
        )

    return make


def _forbidden(*_: Any) -> Any:
    raise AssertionError("planning must not start an engine")


@pytest.fixture(scope="session")
def aws() -> Iterator[str]:
    """The URL of a local moto server, which simulates AWS."""
    from moto.server import ThreadedMotoServer  # imported here, because few tests need it

    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    yield f"http://{host}:{port}"
    server.stop()


@pytest.fixture
def account(aws: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Account:
    """An empty EC2 account, with its credentials in the environment."""
    import requests

    from .ec2 import Account, load_only_one_image, report_interface_groups

    load_only_one_image(monkeypatch)
    report_interface_groups(monkeypatch)
    for name in ("AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_ENDPOINT_URL"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "no-credentials"))
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAOFATEST")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "a-secret-key-of-a-test")
    requests.post(f"{aws}/moto-api/reset", timeout=60).raise_for_status()
    return Account(aws, tmp_path)
