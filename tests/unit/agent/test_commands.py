"""The commands in a member's container, and how its supervisor reads the other members' answers."""

import json
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent import peers, publisher
from swarmbook.agent.positions import DatadirCondition, DatadirState, Position
from swarmbook.agent.stalls import Progress
from swarmbook.agent.startup import Decision, Report, State
from swarmbook.agent.status import Status

UUID = "11111111-2222-3333-4444-555555555555"
TICKET = "aaaaaaaa-2222-3333-4444-555555555555"
DATA = DatadirState(DatadirCondition.UNSAFE, Position(UUID, 7), ((Position(UUID, 3), "19"),))
RESUMING = Report("a", State.RESUMING, TICKET, ("a", "b"), DATA, UUID, (("a", TICKET),), address="10.0.0.1")


def read(body: object) -> Report | None:
    return peers.read_report("10.0.0.1", b"HTTP/1.0 200 -\r\n\r\n" + json.dumps(body).encode())


@pytest.fixture
def member(tmp_path, monkeypatch):
    """Return the Publisher of an agent whose supervisor has written a report."""
    monkeypatch.setattr(peers, "REPORT_FILE", tmp_path / "report")
    monkeypatch.setattr(publisher, "MAX_STATUS_AGE_S", float("inf"))
    (tmp_path / "report").write_text(peers.to_json(RESUMING, Decision(why="waiting for b", waits_for=("b",))))
    return publisher.Publisher("galera", "a", "lan", threading.Event(), lambda: Progress("a"), lambda: None)


def test_a_report_reaches_the_other_members_unchanged(member):
    assert read(json.loads(member.answer("/")[1])) == RESUMING


def test_the_servers_state_overrides_the_supervisors_report(member):
    member.status = Status(reader=200, primary=True, component="Primary", history=TICKET)
    assert read(json.loads(member.answer("/")[1])) == replace(
        RESUMING, state=State.PRIMARY, history=TICKET, synced=True
    )
    member.status = Status(component="non-Primary", position=7)
    assert read(json.loads(member.answer("/")[1])) == replace(RESUMING, state=State.NON_PRIMARY, seqno=7)


def test_the_metrics_name_the_missing_member_and_count_diverged_datadirs(member, tmp_path, monkeypatch):
    monkeypatch.setattr("swarmbook.agent.status.ROOT", tmp_path)
    (tmp_path / "forked-20261227T000000Z").mkdir()
    lines = member.answer("/metrics")[1].splitlines()
    assert 'swarmbook_member_waiting_for{member="b"} 1' in lines and "swarmbook_member_diverged_datadirs 1" in lines


def test_a_member_of_release_0_1_0_can_be_joined_but_reports_no_position():
    old = {"member": "a", "primary": True, "fresh": True, "reader": True, "view": None, "forks": [f"{UUID}:3:19"]}
    assert read(old) == Report("a", State.PRIMARY, data=DatadirState(forks=DATA.forks), synced=True, address="10.0.0.1")
    waiting = read(old | {"primary": False})
    assert waiting.state is State.WAITING and not waiting.ticket


@pytest.mark.parametrize(
    "invalid", [{"member": "a\nb"}, {"startup": {"ticket": "x"}}, {"startup": {"view": [["a", "\n"]]}}]
)
def test_peer_values_that_are_written_to_server_files_are_validated(invalid):
    body = {"member": "a", "primary": False, "fresh": True}
    assert read(body) is not None and read(body | invalid) is None


@given(st.binary())
def test_an_unparsable_response_gives_no_report(answer):
    assert peers.read_report("10.0.0.1", answer) is None


def test_dns_answers_outside_the_overlay_are_dropped(monkeypatch):
    found = [(0, 0, 0, "", (address, 0)) for address in ("10.200.1.7", "10.200.0.7", "172.17.0.2")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda name, *_: found if name == "galera." else [])
    assert peers.resolve("galera", "10.200.0.0/24") == ["10.200.0.7"]


@pytest.fixture
def agents(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, bytes]]:
    """Fake agents on loopback addresses. An agent with an empty answer accepts the connection and then hangs."""
    answers = {"127.0.7.1": b"one", "127.0.7.2": b"two", "127.0.7.3": b""}
    listeners = []
    with socket.create_server(("127.0.7.1", 0)) as first:
        port = first.getsockname()[1]
    monkeypatch.setattr(peers, "PORT", port)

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
                connection.recv(100)  # returns when the client closes the connection

    for address, answer in answers.items():
        listener = socket.create_server((address, port))
        listeners.append(listener)
        threading.Thread(target=serve, args=(listener, answer), daemon=True).start()
    yield answers
    for listener in listeners:
        listener.close()


def test_a_hanging_agent_does_not_block_the_other_responses(
    agents: dict[str, bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    now = 0.0

    def select_or_time_out(reading, connecting, errors, timeout_s):
        """Advance the clock only when the hanging agent's connection is the last one."""
        nonlocal now
        if connecting or len(reading) > 1:
            return select.select(reading, connecting, errors)
        now += timeout_s
        return [], [], []

    monkeypatch.setattr(peers, "time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr(peers, "select", SimpleNamespace(select=select_or_time_out))
    found = peers.fetch([*agents, "127.0.7.4"])
    assert found == {**agents, "127.0.7.4": b""}


def status(folder: Path, client: str, *options: str) -> tuple[int, dict[str, Any]]:
    """Run galera-status with a fake ``mariadb`` client."""
    fake = folder / "mariadb"
    fake.write_text(f"#!/bin/sh\n{client}\n")
    fake.chmod(0o755)
    result = subprocess.run(
        [sys.executable, "-c", "from swarmbook.agent.commands import status; status()", *options],
        cwd=Path(__file__).parents[3],
        env={"PATH": f"{folder}:/usr/bin:/bin"}, capture_output=True, text=True, check=False,
    )  # fmt: skip
    return result.returncode, json.loads(result.stdout)


def test_status_prints_valid_json_for_unusual_server_values(tmp_path: Path) -> None:
    rows = "wsrep_local_state\t4\nwsrep_ready\tON\nwsrep_local_index\t18446744073709551615\nwsrep_last_committed\tundefined\n"
    code, body = status(tmp_path, f"printf '{rows}wsrep_node_name\\ta\"b\\\\c\\001\\n'")
    assert code == 0
    assert (body["state"], body["ready"], body["connected"]) == (4, True, False)
    assert body["local_index"] is None and body["last_committed"] is None
    assert str(body["node_name"]).startswith('a"b')


def test_status_reports_the_fraction_of_time_paused_by_flow_control(tmp_path: Path) -> None:
    # The fake client's counter of paused time grows by 0.2 s with each query.
    counter = f"n=$(cat {tmp_path}/n 2>/dev/null || echo 0); echo $((n + 200000000)) > {tmp_path}/n"
    rows = "wsrep_ready\\tON\\nwsrep_flow_control_paused_ns\\t%s\\n"
    _, body = status(tmp_path, f"{counter}; printf '{rows}' $n", "--flow")
    assert 0 < body["paused"] <= 0.4
    assert status(tmp_path, f"printf '{rows}' 0")[1]["paused"] is None


def test_status_reports_an_unresponsive_server_as_a_json_error(tmp_path: Path) -> None:
    code, body = status(tmp_path, "echo 'ERROR 2002: \"no\"\nsocket' >&2; exit 1")
    assert code == 1 and list(body) == ["error"] and "ERROR 2002" in str(body["error"])
