"""The small programs in a member's container: what they make of answers."""

from __future__ import annotations

import json
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

FOLDER = Path(__file__).parents[2] / "swarmbook" / "machines" / "images" / "galera"


def program(name: str) -> ModuleType:
    """One of them as a module; read by hand, so that no bytecode lies in the folder that becomes an image."""
    module = ModuleType(name.replace("-", "_"))
    exec(compile((FOLDER / name).read_text(), name, "exec"), module.__dict__)
    return module


PEERS = program("galera-peers")


@pytest.mark.parametrize(
    ("address", "subnet", "inside"),
    [
        ("10.200.0.7", "10.200.0.0/24", True),
        ("10.200.1.7", "10.200.0.0/24", False),
        ("10.200.1.7", "10.200.0.0/16", True),
        ("172.17.0.2", "10.200.0.0/16", False),
        ("198.51.100.1", "0.0.0.0/0", True),
    ],
)
def test_answers_from_elsewhere_are_dropped(address: str, subnet: str, inside: bool) -> None:
    assert PEERS.inside(address, subnet) is inside


@pytest.mark.parametrize(
    ("answer", "word"),
    [
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": true, "fresh": true}', "primary"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": true, "fresh": true, "changing": false}', "primary"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": true, "fresh": true, "changing": true}', "changing"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": true, "fresh": false}', "waiting"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": false, "fresh": true}', "waiting"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": "yes", "fresh": 1}', "waiting"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": false, "fresh": true, "gathering": false}', "waiting"),
        (b'HTTP/1.0 200 -\r\n\r\n{"primary": false, "fresh": true, "gathering": true}', "gathering"),
        (b'HTTP/1.0 200 -\r\n\r\n{"member": "galera-sw1"}', "silent"),
        (b"HTTP/1.0 400 -\r\n\r\nno", "silent"),
        (b"HTTP/1.0 200 -\r\n\r\n[]", "silent"),
        (b"", "silent"),
    ],
)
def test_what_an_agent_says_is_one_of_five_words(answer: bytes, word: str) -> None:
    assert PEERS.word(answer) == word


@pytest.mark.parametrize(
    ("more", "word"),
    [
        ({"reader": True, "writer": False, "leaving": False}, "primary galera-sw1"),
        ({"reader": True, "writer": True, "leaving": False}, "primary"),
        ({"reader": True, "writer": False, "leaving": True}, "primary"),
        ({"reader": False, "writer": False, "leaving": False}, "primary"),
        ({"reader": True, "writer": False, "member": "a\nwsrep_on = OFF"}, "primary"),
        ({"reader": True, "writer": False, "member": "sw1,"}, "primary"),
    ],
)
def test_a_member_that_could_be_the_donor_is_named_unless_it_is_the_writer(more: dict[str, object], word: str) -> None:
    said = {"member": "galera-sw1", "primary": True, "fresh": True, **more}
    assert PEERS.word(b"HTTP/1.0 200 -\r\n\r\n" + json.dumps(said).encode()) == word


def view(own: str, number: int, members: str, seqno: int | None = 7) -> Any:
    """A member's last view; each member is one letter."""
    return PEERS.View(own, number, frozenset(members), seqno)


def outlooks(*waiting: Any) -> str:
    """Return the word that each of those who name a view comes to."""
    named = [each for each in waiting if isinstance(each, PEERS.View)]
    return " ".join(PEERS.outlook(own, [each for each in waiting if each is not own]).split()[0] for own in named)


@pytest.mark.parametrize(
    ("waiting", "words"),
    [
        pytest.param([view(own, 18, "abc") for own in "abc"], "complete complete complete", id="all failed at once"),
        pytest.param([view("a", 18, "abc"), view("b", 18, "abc"), None], "short short", id="one has lost its view"),
        pytest.param([view("a", 18, "abc"), view("b", 19, "bc"), view("c", 19, "bc")], "outdated complete complete", id="a failed first"),
        pytest.param([view("a", 18, "abc"), view("b", 19, "bc")], "outdated short", id="a does not stand in for c"),
        pytest.param([view("a", 18, "abc"), view("b", 19, "bc"), view("c", 18, "abc")], "outdated complete complete", id="c's file is late"),
        pytest.param([view("a", 18, "abc", 9), view("b", 19, "bc"), view("c", 19, "bc", 8)], "outdated behind behind", id="a has more"),
        pytest.param([view("a", 18, "abc", 9), view("b", 19, "bd"), view("d", 19, "bd", -1)], "outdated behind behind", id="beside a joiner, too"),
        pytest.param([view("a", 18, "abc", 9), view("b", 19, "bc"), view("c", 19, "bc", None)], "complete complete complete", id="c has run ever since"),
        pytest.param([view("a", 18, "abc"), view("c", 19, "bc", None)], "outdated short", id="and still waits for b"),
        pytest.param([view("a", 18, "abc", 99), view("x", 2, "xy"), view("y", 2, "xy")], "short complete complete", id="a was given up by hand"),
        pytest.param([view("a", 18, "abc"), view("b", 18, "abc"), PEERS.UNSAID], "assumed assumed", id="one has an earlier image"),
        pytest.param([view("a", 18, "abc"), PEERS.UNSAID], "short", id="and another one is missing"),
    ],
)  # fmt: skip
def test_who_starts_its_server_after_an_outage(waiting: list[Any], words: str) -> None:
    assert outlooks(*waiting) == words


@given(st.data())
def test_those_who_start_are_all_of_the_last_view_or_no_one(data: st.DataObject) -> None:
    """Seven members fail and come back as they like, for as long as a majority goes on; then all fail, and some return."""
    everyone = last = frozenset("abcdefg")
    kept = {own: view(own, 1, "".join(last)) for own in last}
    for number in range(2, data.draw(st.integers(2, 8))):
        stay = data.draw(st.frozensets(st.sampled_from(sorted(last)), min_size=len(last) // 2 + 1))
        last = stay | data.draw(st.frozensets(st.sampled_from(sorted(everyone)), max_size=1))
        kept |= {own: view(own, number, "".join(last)) for own in last}
    back = sorted(everyone - data.draw(st.frozensets(st.sampled_from(sorted(everyone)), max_size=2)))
    words = outlooks(*(kept[own] for own in back)).split()
    start = {own for own, word in zip(back, words, strict=True) if word == "complete"}
    assert start == (last if last <= set(back) else set())


@pytest.mark.parametrize(
    ("said", "found"),
    [
        ('{"view": {"own": "a", "number": 3, "members": ["a", "b"], "seqno": 7}}', view("a", 3, "ab")),
        ('{"primary": false}', PEERS.UNSAID),
        ('{"view": null}', None),
        ('{"view": {"own": "a", "number": 1e999, "members": [], "seqno": 7}}', None),
        ('{"view": {"own": "a", "number": 3, "members": 2, "seqno": 7}}', None),
        ("[]", None),
        ("", None),
    ],
)
def test_a_view_is_taken_only_whole(said: str, found: object) -> None:
    assert PEERS.view_in(b"HTTP/1.0 200 -\r\n\r\n" + said.encode()) == found


@pytest.fixture
def agents(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, bytes]]:
    """Agents at addresses of the loopback, each with its answer; one that has none accepts, and says nothing."""
    answers = {"127.0.7.1": b"one", "127.0.7.2": b"two", "127.0.7.3": b""}
    listeners = []
    with socket.create_server(("127.0.7.1", 0)) as first:
        port = first.getsockname()[1]
    monkeypatch.setattr(PEERS, "PORT", port)
    monkeypatch.setattr(PEERS, "LIMIT_S", 0.5)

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
    found = PEERS.ask([*agents, "127.0.7.4"])
    assert found == {**agents, "127.0.7.4": b""}


def status(folder: Path, client: str, *options: str) -> tuple[int, dict[str, Any]]:
    """Run galera-status beside a client that prints something."""
    fake = folder / "mariadb"
    fake.write_text(f"#!/bin/sh\n{client}\n")
    fake.chmod(0o755)
    done = subprocess.run(
        ["bash", str(FOLDER / "galera-status"), *options],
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
    assert 0.2 <= said["paused"] <= 0.4
    assert status(tmp_path, f"printf '{rows}' 0")[1]["paused"] is None


def test_a_server_that_does_not_answer_is_an_error_in_json(tmp_path: Path) -> None:
    code, said = status(tmp_path, "echo 'ERROR 2002: \"no\"\nsocket' >&2; exit 1")
    assert code == 1 and list(said) == ["error"] and "ERROR 2002" in str(said["error"])
