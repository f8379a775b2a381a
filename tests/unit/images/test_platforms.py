"""Decisions that depend on the system of a node or of this computer."""

import json
import platform
from dataclasses import replace

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.engine.settings import driver_for, merge_settings, settings_for
from swarmbook.components.firewall.host_firewall import HostFirewall, read_host_firewall, remove_rules, required_rules
from swarmbook.components.firewall.ports import AllowedSources, Port
from swarmbook.components.host.esp import incompatible_engines
from swarmbook.docker import host_engine
from swarmbook.docker.api import Info
from swarmbook.images import builder
from swarmbook.params import Params
from swarmbook.providers.lab.requirements import lab_host_problem
from swarmbook.ssh.probe import read_facts
from swarmbook.testing.errors import raises

ENGINE = Info.from_json({"Architecture": "x86_64", "KernelVersion": platform.release(), "OSType": "linux"})


def test_hosts_that_cannot_run_a_lab_are_detected():
    rootless = Info.from_json({"SecurityOptions": ["name=seccomp,profile=builtin", "name=rootless"]})
    assert lab_host_problem(ENGINE, "Linux", []) is None
    assert "rootless" in lab_host_problem(rootless, "Linux", [])[0]
    assert "Darwin" in lab_host_problem(ENGINE, "Darwin", [])[0]
    assert "modprobe -a btrfs" in lab_host_problem(ENGINE, "Linux", ["btrfs"])[1]


def test_another_architecture_requires_an_emulator(tmp_path, monkeypatch):
    monkeypatch.setattr(builder, "_EMULATORS", tmp_path)
    assert builder.foreign_architecture(ENGINE, "amd64") == builder.foreign_architecture(ENGINE, "") == ""
    with pytest.raises(WorldError, match="qemu-user-static"):
        builder.foreign_architecture(ENGINE, "arm64")
    assert builder.foreign_architecture(replace(ENGINE, kernel="6.10-linuxkit"), "arm64") == "arm64"
    (tmp_path / "qemu-aarch64").write_text("enabled\nflags: POF\n")
    assert builder.foreign_architecture(ENGINE, "arm64") == "arm64"


def test_building_requires_an_engine(monkeypatch):
    monkeypatch.setattr(builder, "check_engine_available", host_engine.check_engine_available)
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    with raises(Code.ENGINE_NOT_THERE, "DOCKER_HOST"):
        builder.require_builder("")


@pytest.mark.parametrize(
    ("one", "other", "compatible"),
    [
        ("29.1.3", "29.0.0", True),
        ("29.2.1", "26.1.5+dfsg1", True),
        ("29.2.0", "5:29.2.1-1", False),
        ("28.5.2", "29.0.0", False),
    ],
)
def test_incompatible_engines_for_an_encrypted_overlay_are_detected(one, other, compatible):
    assert (incompatible_engines({"a": one, "b": other}) == "") is compatible


def test_the_containerd_image_store_is_kept_even_if_the_engine_is_stopped(node):
    assert driver_for("overlay2", "", "") == driver_for("overlay2", "overlay2", "{}") == "overlay2"
    driver = driver_for("overlay2", "overlayfs", "")
    written = merge_settings("sw1", '{"features": {"cdi": true}}', settings_for(Params(), node(), (), driver))
    assert json.loads(written)["features"] == {"cdi": True, "containerd-snapshotter": True}
    assert json.loads(written)["storage-driver"] == driver_for("overlay2", "", written) == "overlayfs"


PORTS = [Port("tcp", 2377, "swarm"), Port("udp", 53, "DNS", AllowedSources.CONTAINERS)]


def test_a_ufw_rule_of_the_user_is_neither_replaced_nor_removed():
    user_rule = "ufw allow from 10.0.0.2 to 10.0.0.1 proto esp comment 'vpn'"
    managed_rule = "ufw allow from 10.0.0.2 to 10.0.0.1 port 2377 proto tcp comment 'swarmbook'"
    firewall = HostFirewall("ufw", (user_rule, managed_rule))
    assert firewall.missing(required_rules(firewall, "10.0.0.1", ["10.0.0.2"], PORTS)) == [
        f"ufw allow in on {bridge} to 10.0.0.1 port 53 proto udp comment 'swarmbook'"
        for bridge in ("docker0", "docker_gwbridge")
    ]
    assert firewall.swarmbook_rules == (managed_rule,)
    assert "ufw delete allow from 10.0.0.2 to 10.0.0.1 port 2377 proto tcp" in remove_rules(firewall.swarmbook_rules)


@pytest.mark.parametrize(("address", "zone"), [("10.0.0.1", "internal"), ("192.0.2.1", "public")])
def test_firewalld_rules_go_to_the_zone_of_the_private_address(address, zone):
    answer = (
        "manager\n firewalld\nzones\n public\nhost_rules\n runtime internal interfaces: eth1\n runtime public interfaces: \n"
        "interfaces\n 192.0.2.1 eth0\n 10.0.0.1 eth1\n"
    )
    rules = required_rules(read_host_firewall(read_facts(answer)), address, ["10.0.0.2"], PORTS)
    assert {tuple(rule.split()[:2]) for rule in rules} == {("runtime", zone), ("permanent", zone)}
