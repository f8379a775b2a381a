"""What is sent to Consul: the token with every request, and with none that a stranger could make."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

import pytest
import requests

from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.secrets import Secret
from swarmbook.components.consul import acl, agents, gossip
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, patiently, steadily
from swarmbook.components.consul.tokens import known_tokens
from swarmbook.model.node import Endpoint
from swarmbook.state.pki import CertificateAuthority

if TYPE_CHECKING:
    from swarmbook.book.book import Book

BUSY = b"1 error occurred: lab1 (LAN) error: 6/7 nodes reported success"
LEADER = (200, b'"10.0.0.1:8300"')
#: In place of an answer: the agent closes the connection.
HANGS_UP = (0, b"")


def test_a_stranger_has_no_token(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[requests.PreparedRequest] = []

    def send(self: requests.Session, request: requests.PreparedRequest, **_: Any) -> requests.Response:
        sent.append(request)
        answer = requests.Response()
        answer.status_code = 200
        return answer

    monkeypatch.setattr(requests.Session, "send", send)
    authority = CertificateAuthority(tmp_path, "consul CA")
    consul = ConsulApi("sw1", Endpoint("127.0.0.1", 8501), authority.file, Secret("token", "a-token"))
    consul.request("GET", "kv/key")
    assert consul.as_stranger("kv/key") == 200
    consul.request("GET", "kv/key")
    assert [request.headers.get("X-Consul-Token") for request in sent] == ["a-token", None, "a-token"]
    assert {request.url for request in sent} == {"https://127.0.0.1:8501/v1/kv/key"}


def answers(monkeypatch: pytest.MonkeyPatch, *said: tuple[int, bytes]) -> list[str]:
    """Have Consul answer with these, one after the other, and keep what it was asked; one answer more than these fails the test."""
    asked: list[str] = []
    left = iter(said)

    def send(self: requests.Session, request: requests.PreparedRequest, **_: Any) -> requests.Response:
        asked.append(f"{request.method} {request.path_url.removeprefix('/v1/')}")
        answer = requests.Response()
        if (given := next(left)) is HANGS_UP:
            raise requests.ConnectionError("Remote end closed connection without response")
        answer.status_code, answer._content = given
        return answer

    monkeypatch.setattr(requests.Session, "send", send)
    return asked


@pytest.fixture
def consul(tmp_path: Path) -> ConsulApi:
    end = Endpoint("127.0.0.1", 8501)
    return ConsulApi("sw1", end, CertificateAuthority(tmp_path, "consul CA").file, Secret("token", "a-token"))


def book(wait_timeout: float = 20) -> Book:
    return cast("Book", SimpleNamespace(params=SimpleNamespace(wait_timeout=wait_timeout, nodes=["sw1"])))


def test_what_consul_cannot_do_just_now_is_done_again_from_its_beginning(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Seen under load: one of seven agents had not answered yet, and 04 ended there.

    What was answered with an error may have been carried out: so it is looked again, and not asked for the same blindly.
    """
    two, one = b'[{"Keys": {"old": 7, "new": 7}}]', b'[{"Keys": {"new": 7}}]'
    asked = answers(monkeypatch, (500, BUSY), (200, two), (500, BUSY), (200, one))
    gossip.forget_others(book(), consul, Secret("key", "new"))
    assert asked == ["GET operator/keyring", "GET operator/keyring", "DELETE operator/keyring", "GET operator/keyring"]


def test_patience_ends_with_what_was_seen_and_a_refusal_ends_it_at_once(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers(monkeypatch, *[(500, BUSY)] * 20)
    with pytest.raises(WaitTimeout, match=r"after 0\.1 s waiting for: it does") as late:
        patiently(book(0.1), "it does", lambda: consul.put("acl/token", {}))
    assert "6/7 nodes" in str(late.value)
    asked = answers(monkeypatch, (403, b"Permission denied"))
    with pytest.raises(WorldError, match="refused PUT acl/token") as refused:
        patiently(book(), "it does", lambda: consul.put("acl/token", {}))
    assert len(asked) == 1 and not isinstance(refused.value, ConsulBusy)


def test_a_look_waits_where_there_is_a_leader_and_says_so_where_there_is_none(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    listed = b'[{"Description": "swarmbook one"}, {"Description": "another\'s"}]'

    def look() -> frozenset[str]:
        return known_tokens(consul)

    answers(monkeypatch, LEADER, (500, BUSY), (200, listed))
    assert steadily(book(), consul, "it lists them", look) == {"one"}
    answers(monkeypatch, (200, b'""'), (500, b"No cluster leader"))
    with pytest.raises(ConsulBusy):
        steadily(book(), consul, "it lists them", look)
    answers(monkeypatch, (403, b"Permission denied"))
    assert look() == frozenset()


def test_keys_are_unknown_where_not_all_agents_have_answered(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = answers(monkeypatch, (500, BUSY))
    assert gossip.known_keys(consul) == frozenset() and len(asked) == 1
    asked = answers(monkeypatch, (200, b'[{"Keys": {"one": 7}}]'))
    assert len(gossip.known_keys(consul)) == 1 and len(asked) == 1


def test_an_agent_that_is_replaced_in_the_middle_of_a_poll_is_waited_for(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Seen when workers became managers: a client named the leader, and was gone at the next question."""
    members, raft = b'[{"Name": "sw1", "Status": 1}]', b'{"Servers": [{"Node": "sw1", "Voter": true}]}'
    whole = [LEADER, (200, members), (200, b"[]"), (200, raft), (200, b'[{"Node": "sw1"}]')]
    asked = answers(monkeypatch, *whole[:2], HANGS_UP, *whole)
    agents.wait_for_agents(book(), {"sw1": consul})
    assert len(asked) == 8
    answers(monkeypatch, LEADER, HANGS_UP)
    with pytest.raises(WaitTimeout, match=r"Consul on sw1 does not respond: .*Remote end closed"):
        agents.wait_for_agents(book(0), {"sw1": consul})


def test_access_control_waits_for_a_leader_that_hangs_up(consul: ConsulApi, monkeypatch: pytest.MonkeyPatch) -> None:
    one: Any = book()
    one.nodes, one.params.consul_management_token = [], "generate"
    one.cluster = SimpleNamespace(secret=lambda *_: Secret("token", "a-token"))
    monkeypatch.setattr(acl, "api", lambda *_: consul)
    own = (200, b'{"AccessorID": "ours"}')
    answers(monkeypatch, LEADER, HANGS_UP, LEADER, own, own, (200, b"[]"))
    assert acl.begin(one, "sw1") == "sw1"
