"""Merging daemon.json keeps the user's keys and is idempotent."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.engine import restart
from swarmbook.components.engine.api import api_address, api_names
from swarmbook.components.engine.probe import EngineState
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import Params
from swarmbook.phases.engine import step
from swarmbook.phases.engine.step import drop_in_for, merge_settings, settings_for
from swarmbook.testing.errors import raises

MakeNode = Callable[..., Node]
scalars = st.none() | st.booleans() | st.integers(-9, 9) | st.text(max_size=8)
values = st.recursive(
    scalars,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=6), inner, max_size=3),
    max_leaves=6,
)
labels = st.lists(st.sampled_from(["rack=7", "dc=old", "dc", "instance_type=x", "ssd", ""]), max_size=4)
options = st.dictionaries(st.sampled_from(["max-size", "max-file", "tag", "compress"]), st.text(max_size=4), max_size=3)
daemon = st.fixed_dictionaries(
    {},
    optional={
        "labels": labels, "log-opts": options, "log-driver": st.sampled_from(["json-file", "journald"]), "dns": st.lists(st.text(max_size=8), max_size=2),
        "registry-mirrors": values, "data-root": values, "storage-driver": values, "tlsverify": values, "insecure-registries": values,
    },
)  # fmt: skip


@pytest.fixture
def managed(node: MakeNode) -> dict[str, Any]:
    return settings_for(Params(datacenter="ams3").view("03"), node(), ("192.0.2.53",))


def test_daemon_json_settings_are_derived_from_the_parameters(node: MakeNode) -> None:
    params = Params(dns_primary="9.9.9.9", log_max_size="5m", storage_driver="btrfs").view("03")
    settings = settings_for(params, node(), ("192.0.2.53",))
    assert settings["dns"] == ["10.9.0.1", "9.9.9.9"]
    assert settings["log-opts"] == {"max-size": "5m", "max-file": "3"}
    assert settings["storage-driver"] == "btrfs"
    assert settings["dns-search"] == ["service.consul"]
    assert settings["tlsverify"] is True


def test_name_servers_default_to_those_of_the_node(node: MakeNode) -> None:
    params = Params(dns_search_domain="").view("03")
    settings = settings_for(params, node(), ("127.0.0.53", "::1", "192.0.2.53", "10.9.0.1"))
    assert settings["dns"] == ["10.9.0.1", "192.0.2.53"]
    assert "dns-search" not in settings


@given(daemon)
def test_unmanaged_daemon_settings_are_kept(managed: dict[str, Any], existing: dict[str, Any]) -> None:
    merged = json.loads(merge_settings("sw1", json.dumps(existing), managed))
    assert {k: v for k, v in merged.items() if k not in managed} == {
        k: v for k, v in existing.items() if k not in managed
    }
    assert all(merged[k] == v for k, v in managed.items() if k not in ("labels", "log-opts"))
    kept = [label for label in existing.get("labels", []) if label.partition("=")[0] not in ("dc", "instance_type")]
    assert merged["labels"] == [*kept, "dc=ams3", "instance_type=lab"]
    assert managed["log-opts"].items() <= merged["log-opts"].items()
    if existing.get("log-driver") != "json-file":
        # The old log options are dropped, because options of another log driver would keep the engine from starting.
        assert merged["log-opts"] == managed["log-opts"]
    else:
        assert existing.get("log-opts", {}).keys() <= merged["log-opts"].keys()


@given(daemon)
def test_merging_daemon_json_twice_changes_nothing(managed: dict[str, Any], existing: dict[str, Any]) -> None:
    once = merge_settings("sw1", json.dumps(existing), managed)
    assert merge_settings("sw1", once, managed) == once
    assert merge_settings("sw1", json.dumps(json.loads(once)), managed) == once


@pytest.mark.parametrize("text", ["", "  \n", "{}"])
def test_an_empty_daemon_json_gets_only_the_managed_settings(managed: dict[str, Any], text: str) -> None:
    assert json.loads(merge_settings("sw1", text, managed)) == managed


@pytest.mark.parametrize("text", ["{", "[]", "null", "7", "{'a': 1}"])
def test_an_invalid_daemon_json_is_refused(managed: dict[str, Any], text: str) -> None:
    with raises(Code.ENGINE_SETTINGS_NOT_READ, "sw1", "/etc/docker/daemon.json"):
        merge_settings("sw1", text, managed)


@pytest.mark.parametrize("key", ["labels", "log-opts"])
@pytest.mark.parametrize("value", [None, "text", 7, [1]])
def test_an_invalid_value_of_a_managed_key_is_replaced_or_refused(
    managed: dict[str, Any], key: str, value: Any
) -> None:
    """Either outcome is acceptable, because the engine would not have started with that value."""
    existing = json.dumps({"log-driver": "json-file", key: value})
    try:
        merged = json.loads(merge_settings("sw1", existing, managed))
    except WorldError:
        return
    assert merged[key] == managed[key]


def test_the_hosts_key_in_daemon_json_is_refused(managed: dict[str, Any]) -> None:
    """dockerd refuses `hosts` in daemon.json if -H is also given, and the systemd unit sets the API address with -H."""
    with raises(Code.UNEXPECTED, "hosts", "unix:///var/run/docker.sock"):
        merge_settings("sw1", '{"hosts": ["unix:///var/run/docker.sock"]}', managed)


def test_the_systemd_drop_in_clears_exec_start_before_setting_it() -> None:
    text = drop_in_for("/usr/sbin/dockerd -H fd:// $DOCKER_OPTS", Endpoint("10.9.0.1", 2376))
    assert text.splitlines() == [
        "[Service]",
        "ExecStart=",
        "ExecStart=/usr/sbin/dockerd -H fd:// $DOCKER_OPTS -H tcp://10.9.0.1:2376",
    ]


def test_the_certificate_names_only_the_node_and_its_private_address(node: MakeNode) -> None:
    """The loopback and public addresses are left out.

    A loopback name would match the SSH tunnel to any node. The engine does not listen on the public address.
    """
    assert api_names(node()) == ["sw1", "10.9.0.1"]


def test_the_engine_listens_on_the_private_address_or_loopback(node: MakeNode) -> None:
    """The engine never listens on all addresses. Only lab machines use the private address."""
    assert api_address(node(), 2376) == "10.9.0.1"
    assert api_address(node(tunnel=True), 2376) == "127.0.0.1"


@pytest.mark.parametrize(
    ("engine", "file", "state"),
    [
        (EngineState(), "", "absent"),
        (EngineState(version="26.1"), "", "stopped"),
        (EngineState(version="26.1"), "image/overlay2/repositories.json", "stopped"),
        (EngineState(version="26.1"), "volumes/metadata.db", "stopped"),
        (EngineState(version="26.1"), "volumes/theirs/_data/x", "held"),
        (EngineState(version="26.1"), "containers/abc/config.v2.json", "held"),
        (EngineState(version="26.1"), "image/overlay2/imagedb/content/sha256/abc", "held"),
        (EngineState(version="26.1", active=True), "volumes/theirs/_data/x", "running"),
    ],
)
def test_the_original_engine_state_is_recorded_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, engine: EngineState, file: str, state: str
) -> None:
    record = tmp_path / "etc" / "engine-before"
    for name, path in {
        "MOUNT_POINT": tmp_path / "data", "_ORIGINAL_STATE_FILE": record, "SETTINGS": tmp_path / "daemon.json", "_SETTINGS_BACKUP": tmp_path / "before",
    }.items():  # fmt: skip
        monkeypatch.setattr(step, name, str(path))
    if file:
        (tmp_path / "data" / file).parent.mkdir(parents=True)
        (tmp_path / "data" / file).write_text("")
    (tmp_path / "daemon.json").write_text("theirs")
    subprocess.run(["sh", "-c", step._record_original_state(engine)], check=True)
    assert record.read_text().strip() == state and (tmp_path / "before").read_text() == "theirs"
    # A second run sees swarmbook's own settings, and must not record them as the original state.
    (tmp_path / "daemon.json").write_text("ours")
    subprocess.run(["sh", "-c", step._record_original_state(EngineState(version="26.1", active=True))], check=True)
    assert record.read_text().strip() == state and (tmp_path / "before").read_text() == "theirs"


@pytest.mark.parametrize(
    ("status", "healthy"),
    [
        ("Up 3 seconds", True),
        ("Up 5 days (healthy)", True),
        ("Up 1 second (health: starting)", False),
        ("Up 2 hours (unhealthy)", False),
        ("Restarting (1) 2 seconds ago", False),
        ("Exited (137) 2 minutes ago", False),
        ("Created", False),
    ],
)
def test_only_healthy_tasks_are_awaited_after_an_engine_restart(status: str, healthy: bool) -> None:
    assert restart.is_healthy(status) is healthy
