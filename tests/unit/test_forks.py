"""Members pass on the positions from which the cluster went on after an outage."""

from __future__ import annotations

import json
import re
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmbook.agent import forks
from swarmbook.agent.forks import FORK, Forks
from swarmbook.base.wait import wait_for

from .test_member_scripts import FOLDER, PEERS, view

UUID = "ebce38ee-0113-11f2-b9d2-fe51165f1a59"
OLD, NEW = f"{UUID}:23:19", f"{UUID}:7084:1798280000"
WRONG = [f"{UUID}:a[$(id)]:1", f"{UUID}:08:1", f"{NEW}\n{OLD}", f"{UUID}:-1:1", "*"]


def answer(**said: object) -> bytes:
    return b"HTTP/1.0 200 -\r\n\r\n" + json.dumps(said).encode()


@pytest.fixture
def other() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(30)
        yield listener


def says(listener: socket.socket, said: bytes) -> None:
    """Answer the next question, and wait until the asker has done with it."""
    with listener.accept()[0] as connection:
        connection.recv(100)
        connection.sendall(said)
    wait_for("it has asked", lambda: (all(each.name != "forks" for each in threading.enumerate()), ""), timeout_s=30)


def test_a_member_asks_until_it_has_an_answer_and_again_in_the_next_view(
    tmp_path: Path, other: socket.socket, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forks, "_AGAIN_S", 0)
    (tmp_path / "forks").write_text(f"{OLD}\n")
    own = Forks(other.getsockname()[1], tmp_path / "forks")
    for said in (b"", answer(forks=[7]), answer(forks=[OLD, NEW, *WRONG])):
        own.look("one", ["127.0.0.1"])
        says(other, said)
    assert own.last() == [OLD, NEW]
    own.look("one", ["127.0.0.1"])
    assert all(each.name != "forks" for each in threading.enumerate())
    own.look("two", ["127.0.0.1"])
    says(other, answer(member="of an earlier image"))
    assert own.last() == [OLD, NEW]


@pytest.mark.parametrize(
    ("said", "found"),
    [
        pytest.param(answer(primary=True, view=None, forks=[OLD, *WRONG]), [OLD], id="it serves"),
        pytest.param(answer(primary=False, view={"seqno": None}, forks=[OLD]), [OLD], id="it has just gone on"),
        pytest.param(answer(primary=False, view={"seqno": 23}, forks=[OLD]), [], id="it may never go on"),
        pytest.param(answer(primary=False, view=None, forks=[OLD]), [], id="it has given its view up"),
        pytest.param(answer(primary=True), [], id="an earlier image"),
        pytest.param(b"", [], id="silent"),
    ],
)
def test_a_joiner_goes_by_the_forks_of_those_that_went_on(said: bytes, found: list[str]) -> None:
    assert PEERS.forks_in(said) == found


def test_all_of_a_view_note_the_same_fork_and_none_beside_a_server_that_has_everything() -> None:
    a, b = view("a", 19, "ab", 21), view("b", 19, "ab", 23)
    assert PEERS.outlook(a, [b]).split()[1] == PEERS.outlook(b, [a]).split()[1] == "23:19"
    assert PEERS.outlook(a, [view("b", 19, "ab", None)]).split()[:2] == ["complete", "-"]


def test_the_agent_and_the_entrypoint_read_the_same_lines() -> None:
    assert PEERS.FORK.pattern == FORK.pattern


def functions(names: str) -> str:
    """Return the entrypoint's functions whose names match."""
    text = (FOLDER / "galera-entrypoint").read_text()
    return "".join(re.findall(rf"^(?:{names})\(\) \{{\n.*?^\}}\n", text, re.MULTILINE | re.DOTALL))


@pytest.mark.parametrize("whole", ["", f"{OLD}\n"], ids=["first", "second"])
@pytest.mark.parametrize(
    "torn", ["", NEW[:20], NEW[:-3], "\0" * 50], ids=["whole", "in the uuid", "in the tag", "zeros"]
)
def test_a_line_that_a_power_cut_has_torn_spoils_no_other(tmp_path: Path, whole: str, torn: str) -> None:
    (tmp_path / "forks").write_text(whole + torn)
    script = f"set -euo pipefail\n{functions('trim_forks|keep_forks')}trim_forks; keep_forks {NEW}"
    subprocess.run(["bash", "-c", script], env={"PATH": "/usr/bin:/bin", "root": str(tmp_path)}, check=True)
    assert (tmp_path / "forks").read_text() == f"{whole}{NEW}\n"


def follow(folder: Path, own: list[str], theirs: list[str], seqno: int | None) -> list[str] | None:
    """Run the entrypoint's part for a joiner; return the forks that it knows then, or None where it has set its data aside."""
    # This computer has no user mysql.
    around = 'set -euo pipefail; die() { exit 9; }; install() { cat > "${*: -1}"; }\n'
    (folder / "data").mkdir()
    (folder / "forks").write_text("".join(f"{each}\n" for each in own))
    said = {
        "forks": "\n".join(theirs),
        "peers": "10.200.0.2",
        "silent": "",
        "root": str(folder),
        "data": f"{folder}/data",
    }
    said |= {"position": "", "seqno": ""} if seqno is None else {"position": f"{UUID}:{seqno}", "seqno": str(seqno)}
    script = f"{around}{functions('keep_forks|follow_forks')}follow_forks"
    code = subprocess.run(["bash", "-c", script], env={"PATH": "/usr/bin:/bin", **said}, check=False).returncode
    assert code == (9 if list(folder.glob("forked-*")) else 0)
    return None if code else (folder / "forks").read_text().split()


@pytest.mark.parametrize(
    ("own", "theirs", "seqno", "known"),
    [
        pytest.param([], [], 33, [], id="there was no outage"),
        pytest.param([], [OLD], 23, [OLD], id="it had got no further"),
        pytest.param([], [OLD], 24, None, id="it had got further"),
        pytest.param([OLD], [OLD, NEW], 33, [OLD, NEW], id="it took part in the first"),
        pytest.param([OLD], [NEW], 25, None, id="its own branch was given up"),
        pytest.param([OLD], [], 25, None, id="the others never stopped"),
        pytest.param([OLD], [NEW], 23, [NEW], id="its fork never came about"),
        pytest.param([OLD], [NEW], None, [NEW], id="it has set its branch aside, and does not pass its fork on"),
    ],
)
def test_a_joiner_keeps_its_data_only_where_it_is_the_clusters(
    tmp_path: Path, own: list[str], theirs: list[str], seqno: int | None, known: list[str] | None
) -> None:
    assert follow(tmp_path, own, theirs, seqno) == known
