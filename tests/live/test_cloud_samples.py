"""The shipped parameter files for clouds build the production profile on simulated cloud guests."""

import ipaddress
import json
import socket

import pytest
import yaml

from swarmbook.record.reader import read_record
from tests.unit.ec2 import publish_image

from .conftest import ROOT, until
from .ec2_cloud import CREDENTIALS, ec2_cloud


def shipped(make_lab, file, **changes):
    """Return a lab with the parameters of a shipped file.

    It uses Debian's Consul, which can be installed everywhere.
    """
    lab = make_lab([])
    lab.params = {**yaml.safe_load((ROOT / "params" / file).read_text()), "consul_source": "debian", **changes}
    lab.name = lab.params["cluster"]
    return lab


@pytest.fixture
def ec2(make_lab, docker_engine, monkeypatch):
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value)
    lab = shipped(make_lab, "ec2.yaml")
    with ec2_cloud(lab.home, docker_engine) as cloud:
        lab.params["ec2_endpoint"] = cloud.url
        yield lab, cloud
    lab._dirty = False


def sh(lab, node, script):
    return lab.ssh(node, "--sudo", script).expect(0).out.strip()


def sql(lab, node, query):
    return sh(lab, node, f"docker exec $(docker ps -q --filter name=galera_{node}) mariadb -N -e '{query}'")


def inventory(lab):
    return {node["name"]: node for node in json.loads((lab.folder / "cluster.json").read_text())["nodes"]}


def assert_common_traits(lab, node):
    assert sh(lab, node, "cloud-init query subplatform").startswith("seed-dir")
    assert json.loads(sh(lab, node, "cat /run/cloud-init/result.json"))["v1"]["errors"] == []
    assert sh(lab, node, "getent hosts 127.0.1.1").split()[-1] == sh(lab, node, "hostname -s")
    assert sh(lab, node, "cat /etc/resolv.conf") == "nameserver 127.0.0.53"
    member = f"$(docker ps -q --filter name=galera_{node})"
    assert sh(lab, node, f"docker exec {member} sh -c 'ulimit -Sn'") == "1024"
    installations = sh(lab, node, "grep ^Commandline /var/log/apt/history.log | tail -n 3").splitlines()
    assert "hostname" in installations[0] and "docker.io" in installations[-1]


def build(lab):
    lab.book("run", "--yes").expect(0)
    assert {"11", "24"} <= {chapter["number"] for chapter in lab.summary()["chapters"]}
    checks = [check for _, check in read_record(lab.runs[-1]).checks]
    assert any(check.name == "package manager activity" for check in checks), "no guest held the package lock"
    assert_common_traits(lab, "sw1")
    lab.book("plan", "--check").expect(0)


def replace_node(lab):
    sql(lab, "sw1", "CREATE TABLE app.kept (id INT PRIMARY KEY); INSERT INTO app.kept VALUES (1), (2)")
    before = inventory(lab)["sw3"]["id"]
    lab.book("replace", "sw3", "--yes").expect(0)
    assert inventory(lab)["sw3"]["id"] != before
    assert sql(lab, "sw3", "SELECT SUM(id) FROM app.kept") == "3"
    lab.book("verify").expect(0)


def assert_ec2_traits(lab):
    node = inventory(lab)["sw1"]
    assert sh(lab, "sw1", "hostname") == "ip-" + node["private_address"].replace(".", "-")
    assert node["public_address"] not in sh(lab, "sw1", "ip -o address")
    assert sh(lab, "sw1", "cat /sys/class/net/ens5/mtu") == "9001"
    root = lab.call(["ssh", "-F", str(lab.folder / "ssh_config"), "-l", "root", "sw1", "id"])
    assert root.code != 0 and "admin" in root.output


def cancel_ec2(lab, cloud):
    assert cloud.resources()
    lab.book("cancel", "--yes").expect(0)
    assert cloud.resources() == [] and cloud.machines.all() == [] and not lab.folder.exists()


@pytest.mark.long
def test_the_ec2_sample_builds_and_cancels_a_single_node_cluster(ec2):
    lab, cloud = ec2
    lab.params |= {"nodes": ["sw1"], "swarm_managers": 1}
    lab.book("run", "--yes").refused(2, "ec2_ssh_from", "swarmbook explain security-group-closed")
    assert cloud.resources() == []

    lab.params["ec2_ssh_from"] = [f"{cloud.control_host}/32"]
    build(lab)
    assert_ec2_traits(lab)

    # A run can apply ec2_ssh_from to the security group even while the group blocks SSH from this computer.
    address = inventory(lab)["sw1"]["public_address"]
    lab.book("run", "--only", "01", ec2_ssh_from=["203.0.113.7/32"], wait_timeout=10).expect(3)
    with pytest.raises(TimeoutError), socket.create_connection((address, 22), timeout=2):
        pass
    lab.book("run", "--only", "01").expect(0)
    cancel_ec2(lab, cloud)


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_the_ec2_sample_supports_build_node_replacement_and_cancel(ec2):
    lab, cloud = ec2
    lab.params["ec2_ssh_from"] = [f"{cloud.control_host}/32"]
    build(lab)
    assert_ec2_traits(lab)
    publish_image("debian-13-amd64-20261228-2450")
    replace_node(lab)
    assert [instance.image_id for instance in cloud.instances.values()] == [cloud.debian] * 3
    cancel_ec2(lab, cloud)


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_the_softlayer_sample_supports_build_node_replacement_and_cancel(make_lab):
    lab = shipped(make_lab, "softlayer.yaml", sl_endpoint="rehearsal", docker_source="system")
    build(lab)
    node = inventory(lab)["sw1"]
    routes = {route["dst"]: route["dev"] for route in json.loads(sh(lab, "sw1", "ip -j -4 route"))}
    assert (routes["default"], routes["10.0.0.0/8"]) == ("eth1", "eth0")
    assert ipaddress.ip_address(node["private_address"]) in ipaddress.ip_network("10.0.0.0/8")
    assert node["public_address"] in sh(lab, "sw1", "ip -o address show eth1")
    assert sh(lab, "sw1", "hostname -f") == "sw1.example.com"
    replace_node(lab)
    lab.book("cancel", "--yes").expect(0)
    until(lambda: not lab.leftovers(), why=lambda: f"left: {lab.leftovers()}")
    assert not lab.folder.exists() and not (lab.home / "rehearsal" / "account.json").exists()
