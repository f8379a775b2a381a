"""Consul API requests: the ACL token, and retries while Consul is busy."""

from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

import pytest
import requests

from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret
from swarmbook.components.consul import acl, agents, gossip
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, retry_if_leader_exists, retry_while_busy
from swarmbook.components.consul.tokens import known_tokens
from swarmbook.model.node import Endpoint
from swarmbook.state.pki import CertificateAuthority
from swarmbook.testing.errors import raises

if TYPE_CHECKING:
    from swarmbook.book.book import Book

BUSY = b"1 error occurred: lab1 (LAN) error: 6/7 nodes reported success"
LEADER = (200, b'"10.0.0.1:8300"')
#: A scripted response that makes the agent close the connection.
DISCONNECT = (0, b"")


def test_an_anonymous_request_carries_no_token(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[requests.PreparedRequest] = []

    def send(self: requests.Session, request: requests.PreparedRequest, **_: Any) -> requests.Response:
        sent.append(request)
        answer = requests.Response()
        answer.status_code = 200
        return answer

    monkeypatch.setattr(requests.Session, "send", send)
    ca = CertificateAuthority(tmp_path, "consul CA")
    consul = ConsulApi("sw1", Endpoint("127.0.0.1", 8501), ca.file, Secret("token", "a-token"))
    consul.request("GET", "kv/key")
    assert consul.anonymous_status("kv/key") == 200
    consul.request("GET", "kv/key")
    assert [request.headers.get("X-Consul-Token") for request in sent] == ["a-token", None, "a-token"]
    assert {request.url for request in sent} == {"https://127.0.0.1:8501/v1/kv/key"}


def script_responses(monkeypatch: pytest.MonkeyPatch, *responses: tuple[int, bytes]) -> list[str]:
    """Script Consul's responses, and return the list that records the requests. An extra request fails the test."""
    calls: list[str] = []
    remaining = iter(responses)

    def send(self: requests.Session, request: requests.PreparedRequest, **_: Any) -> requests.Response:
        calls.append(f"{request.method} {request.path_url.removeprefix('/v1/')}")
        answer = requests.Response()
        if (scripted := next(remaining)) is DISCONNECT:
            raise requests.ConnectionError("Remote end closed connection without response")
        answer.status_code, answer._content = scripted
        return answer

    monkeypatch.setattr(requests.Session, "send", send)
    return calls


@pytest.fixture
def consul(tmp_path: Path) -> ConsulApi:
    endpoint = Endpoint("127.0.0.1", 8501)
    return ConsulApi("sw1", endpoint, CertificateAuthority(tmp_path, "consul CA").file, Secret("token", "a-token"))


def book(wait_timeout: float = 20) -> Book:
    return cast("Book", SimpleNamespace(params=SimpleNamespace(wait_timeout=wait_timeout, nodes=["sw1"])))


def test_an_operation_is_repeated_from_the_start_if_consul_is_busy(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Under load, phase 04 failed because one of seven agents had not responded yet.

    A request that returned an error may still have taken effect, so the state is read again before a retry.
    """
    two_keys, one_key = b'[{"Keys": {"old": 7, "new": 7}}]', b'[{"Keys": {"new": 7}}]'
    calls = script_responses(monkeypatch, (500, BUSY), (200, two_keys), (500, BUSY), (200, one_key))
    gossip.remove_other_keys(book(), consul, Secret("key", "new"))
    assert calls == ["GET operator/keyring", "GET operator/keyring", "DELETE operator/keyring", "GET operator/keyring"]


def test_a_retry_timeout_reports_the_last_error_and_a_403_response_is_not_retried(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    script_responses(monkeypatch, *[(500, BUSY)] * 20)
    with raises(Code.WAIT_TIMEOUT, "0.1 s", "it does") as timeout:
        retry_while_busy(book(0.1), "it does", lambda: consul.put("acl/token", {}))
    assert "6/7 nodes" in str(timeout.value)
    calls = script_responses(monkeypatch, (403, b"Permission denied"))
    with raises(Code.UNEXPECTED, "PUT acl/token", "403 Permission denied") as refused:
        retry_while_busy(book(), "it does", lambda: consul.put("acl/token", {}))
    assert len(calls) == 1 and not isinstance(refused.value, ConsulBusy)


def test_a_failed_read_is_retried_only_if_consul_has_a_leader(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    listed = b'[{"Description": "swarmbook one"}, {"Description": "another\'s"}]'

    def read_tokens() -> frozenset[str]:
        return known_tokens(consul)

    script_responses(monkeypatch, LEADER, (500, BUSY), (200, listed))
    assert retry_if_leader_exists(book(), consul, "it lists them", read_tokens) == {"one"}
    script_responses(monkeypatch, (200, b'""'), (500, b"No cluster leader"))
    with pytest.raises(ConsulBusy):
        retry_if_leader_exists(book(), consul, "it lists them", read_tokens)
    script_responses(monkeypatch, (403, b"Permission denied"))
    assert read_tokens() == frozenset()


def test_gossip_keys_are_unknown_unless_all_agents_respond(consul: ConsulApi, monkeypatch: pytest.MonkeyPatch) -> None:
    calls = script_responses(monkeypatch, (500, BUSY))
    assert gossip.known_keys(consul) == frozenset() and len(calls) == 1
    calls = script_responses(monkeypatch, (200, b'[{"Keys": {"one": 7}}]'))
    assert len(gossip.known_keys(consul)) == 1 and len(calls) == 1


def test_waiting_continues_if_an_agent_is_replaced_during_a_poll(
    consul: ConsulApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    """When workers were promoted, a client reported the leader and was gone by the next request."""
    members, raft = b'[{"Name": "sw1", "Status": 1}]', b'{"Servers": [{"Node": "sw1", "Voter": true}]}'
    full_poll = [LEADER, (200, members), (200, b"[]"), (200, raft), (200, b'[{"Node": "sw1"}]')]
    calls = script_responses(monkeypatch, *full_poll[:2], DISCONNECT, *full_poll)
    agents.wait_for_agents(book(), {"sw1": consul})
    assert len(calls) == 8
    script_responses(monkeypatch, LEADER, DISCONNECT)
    with raises(Code.WAIT_TIMEOUT, "sw1", "Remote end closed"):
        agents.wait_for_agents(book(0), {"sw1": consul})


def test_acl_setup_survives_a_closed_connection(consul: ConsulApi, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_book: Any = book()
    fake_book.nodes, fake_book.params.consul_management_token = [], "generate"
    fake_book.cluster = SimpleNamespace(secret=lambda *_: Secret("token", "a-token"))
    monkeypatch.setattr(acl, "api", lambda *_: consul)
    own = (200, b'{"AccessorID": "ours"}')
    script_responses(monkeypatch, LEADER, DISCONNECT, LEADER, own, own, (200, b"[]"))
    assert acl.bootstrap_acl(fake_book, "sw1") == "sw1"


def test_a_starting_agent_is_awaited_until_it_listens_and_knows_the_leader(consul, monkeypatch):
    calls = script_responses(monkeypatch, DISCONNECT, (500, b"No known Consul servers"), (200, b'""'), LEADER)
    agents.wait_for_leader(book(), consul)
    assert calls == ["GET status/leader"] * 4
