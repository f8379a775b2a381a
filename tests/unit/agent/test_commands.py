"""The commands in a member's container, and how its supervisor reads the other members' answers."""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent import agent, peers
from swarmbook.agent.history import Condition, Data, Position
from swarmbook.agent.startup import Decision, Report, State
from swarmbook.agent.status import Status

UUID = "11111111-2222-3333-4444-555555555555"
TICKET = "aaaaaaaa-2222-3333-4444-555555555555"
DATA = Data(Condition.UNSAFE, Position(UUID, 7), ((Position(UUID, 3), "19"),))
RESUMING = Report("a", State.RESUMING, TICKET, ("a", "b"), DATA, UUID, (("a", TICKET),), address="10.0.0.1")


def read(said: object) -> Report | None:
    return peers.read_report("10.0.0.1", b"HTTP/1.0 200 -\r\n\r\n" + json.dumps(said).encode())


@pytest.fixture
def member(tmp_path, monkeypatch):
    """An agent whose supervisor has published a report."""
    monkeypatch.setattr(peers, "REPORT", tmp_path / "report")
    monkeypatch.setattr(agent, "FRESH_S", float("inf"))
    (tmp_path / "report").write_text(peers.written(RESUMING, Decision(why="waiting for b", waits_for=("b",))))
    return agent.Agent("galera", "a")


def test_a_report_reaches_the_other_members_unchanged(member):
    assert read(json.loads(member.answer("/")[1])) == RESUMING


def test_the_server_overrides_the_state_that_the_supervisor_published(member):
    member.word = Status(reader=200, primary=True, component="Primary", history=TICKET)
    assert read(json.loads(member.answer("/")[1])) == replace(
        RESUMING, state=State.PRIMARY, history=TICKET, synced=True
    )
    member.word = Status(component="non-Primary")
    assert read(json.loads(member.answer("/")[1])) == replace(RESUMING, state=State.NON_PRIMARY)


def test_the_metrics_name_the_missing_member_and_count_diverged_datadirs(member, tmp_path, monkeypatch):
    monkeypatch.setattr("swarmbook.agent.status.ROOT", tmp_path)
    (tmp_path / "forked-20261227T000000Z").mkdir()
    lines = member.answer("/metrics")[1].splitlines()
    assert 'swarmbook_member_waiting_for{member="b"} 1' in lines and "swarmbook_member_diverged_datadirs 1" in lines


def test_a_member_of_release_0_1_0_can_be_joined_but_reports_no_position():
    old = {"member": "a", "primary": True, "fresh": True, "reader": True, "view": None, "forks": [f"{UUID}:3:19"]}
    assert read(old) == Report("a", State.PRIMARY, data=Data(forks=DATA.forks), synced=True, address="10.0.0.1")
    waiting = read(old | {"primary": False})
    assert waiting.state is State.WAITING and not waiting.ticket


@pytest.mark.parametrize(
    "wrong", [{"member": "a\nb"}, {"startup": {"ticket": "x"}}, {"startup": {"view": [["a", "\n"]]}}]
)
def test_values_that_would_reach_the_servers_files_are_checked(wrong):
    said = {"member": "a", "primary": False, "fresh": True}
    assert read(said) is not None and read(said | wrong) is None


@given(st.binary())
def test_garbage_is_no_report(answer):
    assert peers.read_report("10.0.0.1", answer) is None


def test_dns_answers_outside_the_overlay_are_dropped(monkeypatch):
    found = [(0, 0, 0, "", (address, 0)) for address in ("10.200.1.7", "10.200.0.7", "172.17.0.2")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda name, *_: found if name == "galera." else [])
    assert peers.resolve("galera", "10.200.0.0/24") == ["10.200.0.7"]


@pytest.fixture
def agents(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, bytes]]:
    """Agents at addresses of the loopback, each with its answer; one that has none accepts, and says nothing."""
    answers = {"127.0.7.1": b"one", "127.0.7.2": b"two", "127.0.7.3": b""}
    listeners = []
    with socket.create_server(("127.0.7.1", 0)) as first:
        port = first.getsockname()[1]
    monkeypatch.setattr(peers, "PORT", port)
    monkeypatch.setattr(peers, "_ANSWER_S", 0.5)

    def serve(listener: socket.socket, answer: bytes) -> None:
        try:
            connection, _ = listener.accept()
        except OSError:
            return
        with connection:
            assert connection.recv(100).startswith(b"GET / ")
            if answer:
                connection.sendall(answer)
            else:
                connection.settimeout(2)
                connection.recv(100)

    for address, answer in answers.items():
        listener = socket.create_server((address, port))
        listeners.append(listener)
        threading.Thread(target=serve, args=(listener, answer), daemon=True).start()
    yield answers
    for listener in listeners:
        listener.close()


def test_all_are_asked_at_once_and_one_that_hangs_holds_up_none(agents: dict[str, bytes]) -> None:
    found = peers.ask([*agents, "127.0.7.4"])
    assert found == {**agents, "127.0.7.4": b""}


def status(folder: Path, client: str, *options: str) -> tuple[int, dict[str, Any]]:
    """Run galera-status beside a client that prints something."""
    fake = folder / "mariadb"
    fake.write_text(f"#!/bin/sh\n{client}\n")
    fake.chmod(0o755)
    done = subprocess.run(
        [sys.executable, "-c", "from swarmbook.agent.commands import status; status()", *options],
        cwd=Path(__file__).parents[3],
        env={"PATH": f"{folder}:/usr/bin:/bin"}, capture_output=True, text=True, check=False,
    )  # fmt: skip
    return done.returncode, json.loads(done.stdout)


def test_a_status_is_json_whatever_the_server_says(tmp_path: Path) -> None:
    rows = "wsrep_local_state\t4\nwsrep_ready\tON\nwsrep_local_index\t18446744073709551615\nwsrep_last_committed\tundefined\n"
    code, said = status(tmp_path, f"printf '{rows}wsrep_node_name\\ta\"b\\\\c\\001\\n'")
    assert code == 0
    assert (said["state"], said["ready"], said["connected"]) == (4, True, False)
    assert said["local_index"] is None and said["last_committed"] is None
    assert str(said["node_name"]).startswith('a"b')


def test_a_status_says_for_which_share_of_a_moment_writers_are_held_back(tmp_path: Path) -> None:
    held = f"n=$(cat {tmp_path}/n 2>/dev/null || echo 0); echo $((n + 200000000)) > {tmp_path}/n"  # 0.2 s more with each question
    rows = "wsrep_ready\\tON\\nwsrep_flow_control_paused_ns\\t%s\\n"
    _, said = status(tmp_path, f"{held}; printf '{rows}' $n", "--flow")
    assert 0 < said["paused"] <= 0.4
    assert status(tmp_path, f"printf '{rows}' 0")[1]["paused"] is None


def test_a_server_that_does_not_answer_is_an_error_in_json(tmp_path: Path) -> None:
    code, said = status(tmp_path, "echo 'ERROR 2002: \"no\"\nsocket' >&2; exit 1")
    assert code == 1 and list(said) == ["error"] and "ERROR 2002" in str(said["error"])
