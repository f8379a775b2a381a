"""The endpoint: HAProxy's configuration, its services, invalid parameters and switching the writer."""

import json
import re
from dataclasses import replace
from importlib.resources import files
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast
from unittest.mock import MagicMock

import pytest

from swarmbook.api.selection import selected_notebooks
from swarmbook.base.codes import Code
from swarmbook.components.endpoint import switch
from swarmbook.components.endpoint.haproxy import haproxy_cfg
from swarmbook.components.firewall.ports import AllowedSources, cluster_ports
from swarmbook.components.galera.agents import AgentStatus, parse_agent_status, writer_among
from swarmbook.diagnosis.endpoint import role_of
from swarmbook.model.phases import PHASES
from swarmbook.params import Params, load_params
from swarmbook.phases.endpoint.election import elect
from swarmbook.phases.endpoint.selection import skip_reason
from swarmbook.phases.endpoint.step import desired_endpoint
from swarmbook.testing.errors import raises
from tests.unit.doubles import Fleet, Host

if TYPE_CHECKING:
    from swarmbook.book.book import Book

SHOP = Params(nodes=["n1", "n2", "n3"], mariadb_cluster_name="shop", galera_nodes=["n1", "n3"])


def test_the_haproxy_configuration_is_unchanged_when_members_are_added_or_removed() -> None:
    """A changed configuration would replace HAProxy on every node and close every session."""

    def settings(members: int) -> str:
        return haproxy_cfg(
            SHOP.model_copy(update={"nodes": [f"n{i}" for i in range(members)], "galera_nodes": []}), "writer"
        )

    assert settings(1) == settings(3) == settings(8) != settings(9)
    for members in (1, 8, 9, 50):
        (slots,) = re.findall(r"server-template member (\d+) shop:3306", settings(members))
        assert int(slots) >= 3 * members, "a restarted member needs an extra slot"


def test_haproxy_checks_each_members_agent_for_the_role() -> None:
    writer, reader = haproxy_cfg(SHOP, "writer"), haproxy_cfg(SHOP, "reader")
    for text, role in ((writer, "writer"), (reader, "reader")):
        assert f"http-check send meth GET uri /{role} hdr X-Galera-Cluster shop" in text
        assert "check port 9200" in text
        assert text.isascii()
        assert all(32 <= ord(each) < 127 for each in text.replace("\n", "")), (
            "the configuration must contain only printable ASCII"
        )
    assert "lua.hold members one" in writer
    assert "lua.hold members any" in reader


def test_haproxy_waits_for_pending_connections_before_closing_a_failed_members_sessions() -> None:
    """HAProxy's on-marked-down closes sessions at once, and misses a connection that is still being established."""
    text = haproxy_cfg(SHOP, "writer")
    assert "on-marked-down" not in text and "lua-load /usr/local/share/swarmbook/cut.lua" in text
    (connecting_ms,) = re.findall(r"timeout connect (\d+)ms", text)
    lua = (files("swarmbook.images") / "haproxy" / "cut.lua").read_text()
    (wait_ms,) = re.findall(r"wait_ms, alive_ms, silent_ms, step_ms = (\d+)", lua)
    assert int(wait_ms) > 2 * int(connecting_ms), "the delay must cover one attempt and the pause before the retry"


def test_without_an_election_only_a_synced_member_is_shown_as_fenced() -> None:
    assert role_of(None) == "" and role_of(AgentStatus("", reader=False, read_only=True)) == "", (
        "a member that is still starting has no role"
    )
    assert (
        role_of(AgentStatus("", reader=True, read_only=True)) == "fenced"
        and role_of(AgentStatus("", reader=True, read_only=False)) == ""
    )
    assert (
        role_of(AgentStatus("", term=3, read_only=True)) == "fenced"
        and role_of(AgentStatus("", term=3, writer=True)) == "writer"
    )


def test_the_endpoint_has_one_service_per_role_and_publishes_ports_on_request() -> None:
    endpoint = desired_endpoint(SHOP, "lab", "swarmbook/haproxy:x")
    services = endpoint.document["services"]
    aliases = {role: service["networks"]["overlay"]["aliases"] for role, service in services.items()}
    assert aliases == {"writer": ["shop-writer"], "reader": ["shop-reader"]}
    assert all("ports" not in service for service in services.values())
    assert all(service["deploy"]["endpoint_mode"] == "dnsrr" for service in services.values())
    assert all(service["deploy"]["labels"]["swarmbook.cluster"] == "lab" for service in services.values())
    ports = SHOP.model_copy(update={"endpoint_writer_port": 3307})
    published = desired_endpoint(ports, "lab", "swarmbook/haproxy:x")
    assert published.document["services"]["writer"]["ports"] == [
        {"target": 3306, "published": 3307, "protocol": "tcp", "mode": "host"}
    ]
    assert published.specs["writer"] != endpoint.specs["writer"]
    assert published.specs["reader"] == endpoint.specs["reader"], "the unchanged service keeps its hash"


def test_the_firewall_opens_published_endpoint_ports_to_clients() -> None:
    ports = SHOP.model_copy(update={"endpoint_writer_port": 3307, "endpoint_reader_port": 3308})
    by_number = {port.number: port for port in cluster_ports(ports)}
    assert AllowedSources.CLIENTS in by_number[3307].users
    assert AllowedSources.CLIENTS in by_number[3308].users
    assert {3307, 3308}.isdisjoint(port.number for port in cluster_ports(SHOP))


def test_the_writer_is_taken_from_the_highest_election_term() -> None:
    old = AgentStatus("c", reader=True, term=3, writer_is="shop-n1")
    new = AgentStatus("c", reader=True, term=4, writer_is="shop-n3")
    assert writer_among(SHOP, {"n1": old, "n3": new}) == "n3", "the highest term wins"
    assert writer_among(SHOP, {"n1": AgentStatus("c", reader=True), "n3": AgentStatus("c", reader=True)}) == ""
    assert writer_among(SHOP, {"n1": AgentStatus("c", term=5)}) == "", "the role is vacant"


@pytest.mark.parametrize(("phase", "is_skipped"), [("07", True), ("08", True), ("20", False)])
def test_several_writers_skip_the_endpoints_steps_in_the_build(open_book, phase, is_skipped):
    assert bool(skip_reason(open_book(phase, with_endpoint=False))) == is_skipped
    assert not skip_reason(open_book(phase))


def test_notebook_20_runs_only_on_request() -> None:
    assert selected_notebooks(Params(), None, None, None)[-2:] == ["08", "11"]
    assert selected_notebooks(Params(), None, None, "20") == ["20"]
    assert "20" in PHASES["90"].undoes


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("nodes: [writer, sw2, sw3]", "galera-writer"),
        ("mariadb_cluster_name: shop-reader", "line 1: mariadb_cluster_name: shop-reader"),
        ("mariadb_database: swarmbook", "line 1: mariadb_database: swarmbook"),
        ("mariadb_port: 3307\nendpoint_writer_port: 3307", "line 2: endpoint_writer_port: 3307"),
        ("overlay_subnet: 10.200.0.0/28\nwith_endpoint: true", "line 1: overlay_subnet: 10.200.0.0/28"),
    ],
)
def test_parameters_that_conflict_with_the_endpoint_are_refused(line: str, message: str, tmp_path: object) -> None:
    path = f"{tmp_path}/lab.yaml"
    with open(path, "w") as file:
        file.write(line + "\n")
    with raises(Code.PARAMETERS_WRONG, message):
        load_params(path)


def test_a_switchover_fails_at_once_if_another_member_becomes_the_writer(monkeypatch: pytest.MonkeyPatch) -> None:
    """The term rises from 4 to 6 between two polls, so the target became the writer and then lost the role."""

    def statuses(writer: str, term: int) -> dict[str, AgentStatus]:
        return {
            node: AgentStatus(node, node == writer, True, node != writer, "Synced", term, f"galera-{writer}")
            for node in ("sw1", "sw2", "sw3")
        }

    polls = iter([statuses("sw1", 4), statuses("sw1", 4), statuses("sw3", 6)])
    monkeypatch.setattr(switch, "ask_agents", lambda *_, **__: next(polls))
    book = SimpleNamespace(params=Params(), cluster=SimpleNamespace(name="lab"), fleet=MagicMock())
    with raises(Code.UNEXPECTED, "sw3: writer, Synced, term 6", "swarmbook logs PARAMS sw2"):
        switch.switch_writer(cast("Book", book), "sw2")


def test_a_cancelled_switchover_fails_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Regression test: after one missed response cancelled the request, the command waited for 300 s."""

    def statuses(asked: str | None) -> dict[str, AgentStatus]:
        return {
            node: AgentStatus(node, node == "sw1", True, node != "sw1", "Synced", 4, "galera-sw1", asked if node == "sw1" else "")
            for node in ("sw1", "sw2", "sw3")
        }  # fmt: skip

    polls = iter([statuses(""), statuses("galera-sw2"), statuses("")])
    monkeypatch.setattr(switch, "ask_agents", lambda *_, **__: next(polls))
    monkeypatch.setattr(switch, "_STATUS_DELAY_S", -1.0)
    book = SimpleNamespace(params=Params(), cluster=SimpleNamespace(name="lab"), fleet=MagicMock())
    with raises(Code.WRITER_NOT_SYNCED, "swarmbook logs PARAMS sw1 sw2"):
        switch.switch_writer(cast("Book", book), "sw2")


def test_the_switchover_target_is_empty_if_an_older_agents_status_lacks_the_field() -> None:
    status = {
        "writer": True,
        "reader": True,
        "read_only": False,
        "state": "Synced",
        "term": 4,
        "writer_is": "galera-sw1",
    }
    facts = {"container": ["c" * 64], "says": [json.dumps(status)]}
    older = parse_agent_status(facts)
    newer = parse_agent_status({**facts, "says": [json.dumps({**status, "asked": "galera-sw2"})]})
    assert older is not None and older.asked is None
    assert newer is not None and newer.asked == "galera-sw2"


def test_observe_waits_for_an_election_that_is_in_progress() -> None:
    """After a restore, the election row names a writer that no longer exists."""
    writer = AgentStatus(
        "c1", writer=True, reader=True, read_only=False, state="Synced", term=4, writer_is="galera-sw1"
    )
    before = replace(writer, writer=False, reader=False, term=3)
    host = Host("sw1", before, before, writer)
    params = Params(nodes=["sw1"], swarm_managers=1)
    book: Any = SimpleNamespace(fleet=Fleet(sw1=host), params=params, ready=lambda names: list(names))
    assert elect.observe(book) == {"sw1": writer} and elect.plan(params, {"sw1": writer}) == []
    assert len(host.asked) == 3
    assert elect.observe(book) == {"sw1": writer} and len(host.asked) == 4, "one query is enough when the agents agree"


def test_a_replaced_source_passes_the_election_only_while_it_is_read_only():
    fenced = AgentStatus("c", reader=True, term=4, writer_is="galera-sw1", follows="replaced.by/far/galera")
    assert all(check.ok for check in elect.verify(Params(), {"sw1": fenced}))
    assert not all(check.ok for check in elect.verify(Params(), {"sw1": replace(fenced, read_only=False)}))
