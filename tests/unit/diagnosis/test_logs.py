"""Log collection without machines: times, size limits, masking, unreachable nodes, and the script run locally."""

import concurrent.futures
import subprocess
import threading
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.book.book import Book
from swarmbook.diagnosis import logs
from swarmbook.diagnosis.symptoms import Section
from swarmbook.params import Params
from swarmbook.ssh.hosts import Host, Output
from swarmbook.testing.errors import raises

NOW = datetime(2026, 11, 25, 3, 0, tzinfo=UTC)


@pytest.mark.parametrize(
    ("text", "moment"),
    [
        ("90s", "2026-11-25T02:58:30"),
        ("2h", "2026-11-25T01:00:00"),
        ("1d", "2026-11-24T03:00:00"),
        ("2026-11-25T02:57:37Z", "2026-11-25T02:57:37"),
        ("2026-11-25T04:57:37+02:00", "2026-11-25T02:57:37"),
        ("2026-11-25 02:57", "2026-11-25T02:57:00"),
    ],
)
def test_the_since_option_accepts_an_age_or_a_time(text: str, moment: str) -> None:
    assert logs.format_since(logs.parse_since(text, NOW)) == moment


@pytest.mark.parametrize("text", ["", "soon", "2", "2 weeks", "-5m", "$(id)"])
def test_an_invalid_since_option_is_refused(text: str) -> None:
    with raises(Code.USAGE, "--since 2h"):
        logs.parse_since(text, NOW)


def test_a_large_log_file_is_truncated_in_the_middle() -> None:
    big = "\n".join(f"line {number} of many" for number in range(200_000))
    page = logs._render_log_file(
        "sw1", [Section("system: load", "uptime", "up"), Section("galera: g", "docker logs g", big)], "now"
    )
    assert len(page.encode()) < logs._MAX_FILE_BYTES
    assert "line 0 of many" in page and "line 199999 of many" in page and "line 100000 of many" not in page
    assert page.startswith("sw1") and page.splitlines()[2:4] == ["   1 system: load", "   2 galera: g"]
    assert "$ uptime\nup\n" in page


@pytest.fixture
def book(node: Callable[..., Any], home: Path) -> Book:
    book = Book("", Params(cluster="lab", nodes=["sw1", "sw2", "sw3"]))
    book.cluster.save_nodes([node("sw1"), node("sw2")], "lab")
    return book


def mock_hosts(monkeypatch: pytest.MonkeyPatch, run: Callable[[Host, str], Output]) -> None:
    monkeypatch.setattr(Host, "run", lambda host, command, **_: run(host, command))
    monkeypatch.setattr(logs, "_machine_states", lambda book: {"sw2": "container 1a2b is exited"})


def _mark(script: str) -> str:
    return next(line.partition("=")[2] for line in script.splitlines() if line.startswith("MARK="))


def test_reachable_unreachable_and_missing_nodes_each_get_a_file(
    book: Book, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    secrets.register("hunter2-hunter2")

    def run(host: Host, script: str) -> Output:
        if host.name == "sw2":
            raise HostUnreachable("sw2 does not answer over SSH", seen="timed out")
        return Output(0, f"{_mark(script)} galera: g, exited 1\tdocker logs g\n[ERROR] it was hunter2-hunter2\n", "")

    mock_hosts(monkeypatch, run)
    found = logs.collect(book, tmp_path / "logs", phase="07")
    assert [(n.node, n.answered) for n in found.nodes] == [("sw1", True), ("sw2", False), ("sw3", False)]
    reachable, unreachable, missing = (n.error for n in found.nodes)
    assert not reachable and "HostUnreachable" in unreachable and "timed out" in unreachable and "01" in missing
    assert "[ERROR] it was ********" in (tmp_path / "logs" / "sw1.txt").read_text()
    assert "container 1a2b is exited" in (tmp_path / "logs" / "sw2.txt").read_text()
    assert {path.name for path in (tmp_path / "logs").iterdir()} == {"sw1.txt", "sw2.txt", "sw3.txt"}
    assert str(found.lines[0]).startswith("sw2  node") and "HostUnreachable" in found.lines[0].text
    assert "sw1  galera: g: [ERROR] it was ********" in [str(line) for line in found.lines]
    assert "hunter2" not in str(found.to_json())


def test_log_collection_gives_up_on_a_node_that_hangs(
    book: Book, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    release = threading.Event()
    now = 0.0
    wait = concurrent.futures.wait

    def wait_for_first_node(futures, timeout):
        """Advance the clock only after sw1 has responded."""
        nonlocal now
        result = wait(futures, timeout=60, return_when=concurrent.futures.FIRST_COMPLETED)
        now += timeout
        return result

    def run(host: Host, script: str) -> Output:
        if host.name == "sw2":
            release.wait(60)
        return Output(124 if host.name == "sw1" else 0, f"{_mark(script)} system: load\tuptime\nup\n", "")

    mock_hosts(monkeypatch, run)
    monkeypatch.setattr(logs, "_TOTAL_TIMEOUT_S", 0.3)
    monkeypatch.setattr(logs, "time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr(concurrent.futures, "wait", wait_for_first_node)
    try:
        found = logs.collect(book, tmp_path, names=["sw1", "sw2"])
        slow, hung = found.nodes
        assert slow.answered and "30 s" in slow.error
        assert not hung.answered and "0.3 s" in hung.error
        stopped = logs.collect(book, tmp_path, names=["sw2"], stopped=lambda: True)
        assert "signal" in stopped.nodes[0].error
    finally:
        release.set()


def test_an_unknown_node_is_refused(book: Book, tmp_path: Path) -> None:
    with raises(Code.NODE_UNKNOWN, "sw9", "lab"):
        logs.collect(book, tmp_path, names=["sw9"])


def sections(book: Book, tools: Path) -> Sequence[Section]:
    """Run the real script with a PATH that has only the programs in `tools` and some standard utilities."""
    for name in ("sh", "awk", "timeout", "cat", "head", "tail", "grep", "df", "env", "tr", "cut"):
        found = subprocess.run(
            ["sh", "-c", f"command -v {name}"], capture_output=True, text=True, check=True
        ).stdout.strip()
        (tools / name).symlink_to(found)
    script = logs._collection_script(book, "@@mark", NOW)
    done = subprocess.run(
        ["sh", "-c", script], capture_output=True, text=True, timeout=60, check=False, env={"PATH": str(tools)}
    )
    assert done.returncode == 0, done.stderr
    return logs._split_sections(done.stdout, "@@mark")


def test_only_galera_members_are_queried_for_their_status(book: Book, tmp_path: Path) -> None:
    """The query would fail in an endpoint container, which has no database, and be reported as a symptom."""
    docker = tmp_path / "docker"
    docker.write_text(
        """#!/bin/sh
case "$*" in
"version "*) echo 28 ;;
"ps -aq "*) printf 'aa\nbb\n' ;;
*service.name*aa | *stack.namespace*aa) echo galera ;;
*service.name*bb | *stack.namespace*bb) echo galera-endpoint ;;
*State.Status*) echo running ;;
esac
"""
    )
    docker.chmod(0o755)
    commands = [section.command for section in sections(book, tmp_path)]
    assert [command for command in commands if "galera-status" in command] == ["docker exec aa galera-status"]
    assert any("docker logs -t" in command and command.endswith(" bb") for command in commands)


def test_the_log_collection_script_succeeds_without_docker(book: Book, tmp_path: Path) -> None:
    found = sections(book, tmp_path)
    assert [section.source for section in found] == ["system", "disk", "network", "kernel", "engine"]
    assert "Docker" in found[-1].text and "installed" in found[-1].text
    assert "Filesystem" in found[1].text and found[1].command.startswith("df -h / /var/lib/docker")


def test_the_log_collection_script_limits_the_number_and_length_of_lines() -> None:
    script = (Path(logs.__file__).parent / "logs.sh").read_text()
    bound = script[script.index("bound()") : script.index("# section NAME")]
    producer = "i=0; while [ $i -lt 3000 ]; do echo line $i; i=$((i+1)); done; head -c 9000 /dev/zero | tr '\\0' x; echo; echo last"
    done = subprocess.run(
        ["sh", "-c", f"{bound}\n{{ {producer}; }} | bound"], capture_output=True, text=True, timeout=60, check=True
    )
    lines = done.stdout.splitlines()
    assert "1502" in lines[0] and len(lines) == 1501
    assert "9000" in lines[-2] and len(lines[-2]) < 100 and lines[-1] == "last"


def test_a_password_from_an_earlier_run_is_masked_in_collected_logs(
    book: Book, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    entry = (
        "2026-11-25T02:59:00.000000000Z 2026-11-25  2:59:00 2 [ERROR] Slave SQL: Error 'Operation CREATE USER failed' on "
        "query. Default database: ''. Query: 'CREATE USER ann IDENTIFIED BY 'canary-unknown-45'', Error_code: 1396"
    )
    mock_hosts(monkeypatch, lambda host, script: Output(0, f"{_mark(script)} galera: g, running 1\t\n{entry}\n", ""))
    collected = logs.collect(book, tmp_path / "logs", phase="08")
    texts = [collected.nodes[0].file.read_text(), str(collected.to_json())]
    assert all("1396" in text and "canary-unknown-45" not in text for text in texts)
