"""Growing and shrinking a cluster under writes, with `nodes`, `swarm_managers`, `galera_nodes` and `scale`."""

import signal
from collections.abc import Callable
from typing import Any

import pytest

from .conftest import Lab, until
from .writer import SQL, ask, written

#: CI skips this file. There, test_destructive.py replaces and removes a node instead.
pytestmark = pytest.mark.long
FIVE = ["sw1", "sw2", "sw3", "sw4", "sw5"]
THREE = FIVE[:3]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(FIVE, swarm_managers=3, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=240)


def topology(lab: Lab, manager: str = "sw1") -> dict[str, Any]:
    """Return the swarm nodes, Raft peers, cluster size and machines, queried without swarmbook."""
    machine = lab.machine(manager)
    nodes = machine.sh("docker node ls --format '{{.Hostname}} {{.ManagerStatus}}'").splitlines()
    token = lab.secret("consul-management-token")
    peers = machine.sh(
        f"docker exec -i -e CONSUL_HTTP_TOKEN={token} $(docker ps -q --filter label=com.docker.swarm.service.name=consul_server) "
        "consul operator raft list-peers -http-addr=https://127.0.0.1:8501 -ca-file=/run/consul/ca.pem -tls-server-name=server.lab1.consul | sed 1d"
    ).splitlines()
    size = ask(lab, manager, "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1]
    return {
        "swarm": sorted(line.split()[0] for line in nodes),
        "managers": sorted(line.split()[0] for line in nodes if len(line.split()) > 1),
        "raft": sorted(line.split()[0] for line in peers),
        "size": int(size),
        "machines": [name for name in FIVE if lab.machine(name).exists],
    }


def expected_topology(nodes: list[str], managers: list[str], members: int | None = None) -> dict[str, Any]:
    return {"swarm": nodes, "managers": managers, "raft": managers, "size": members or len(nodes), "machines": nodes}


def test_a_node_removed_from_the_parameters_is_reported(lab: Lab) -> None:
    lab.ensure_built()
    runs = len(lab.runs)
    lab.book("verify", nodes=THREE).refused(3, "sw4, sw5", "swarmbook scale PARAMS", "swarmbook explain node-taken-out")
    rows = lab.book("status", "--json", nodes=THREE).expect(1, "swarmbook scale PARAMS").json
    assert [row["node"] for row in rows] == FIVE
    assert len(lab.runs) == runs and topology(lab) == expected_topology(FIVE, THREE)


def test_no_member_leaves_while_another_is_down(lab: Lab) -> None:
    lab.ensure_built()
    sw1 = lab.machine("sw1")
    sw1.sh("docker service scale -d galera_sw2=0")
    until(lambda: ask(lab, "sw1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "4")
    try:
        lab.book("scale", "--yes", nodes=THREE).refused(
            3,
            "a member cannot be removed until all remaining members are Synced",
            "sw2: not running",
            "swarmbook explain members-not-synced",
        )
    finally:
        sw1.sh("docker service scale -d galera_sw2=1")
    lab.book("run", "--from", "07").expect(0)
    assert topology(lab) == expected_topology(FIVE, THREE)


def test_removing_machines_requires_confirmation(lab: Lab) -> None:
    lab.ensure_built()
    output = lab.book("scale", nodes=THREE).expect(2).output
    for item in ("machine sw4", "machine sw5", f"disk swarmbook-{lab.name}-sw4-disk", "CANCEL"):
        assert item in output
    assert topology(lab) == expected_topology(FIVE, THREE)


def test_shrinking_from_five_to_three_survives_writes_and_a_kill(lab: Lab) -> None:
    lab.ensure_built()
    with written(lab, THREE, ["sw1"]):
        run = lab.start("run", "--yes", nodes=THREE)
        run.until(lambda: ask(lab, "sw1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "4")
        run.send(signal.SIGKILL)
        lab.book("run", "--yes", nodes=THREE).expect(0)
    assert topology(lab) == expected_topology(THREE, THREE)
    done = lab.book(
        "run",
        nodes=THREE,
    ).expect(0)
    assert lab.summary()["changes"] == 0, done
    lab.book("status", nodes=THREE).expect(0)


def test_managers_are_demoted_and_promoted(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--yes", nodes=THREE).expect(0)
    lab.book("run", nodes=THREE, swarm_managers=1).refused(3, "sw2", "swarmbook scale PARAMS")
    # Pause the Consul server that is to remain. The other servers must then not be removed.
    server = "$(docker ps -q --filter label=com.docker.swarm.service.name=consul_server)"
    lab.machine("sw1").sh(f"docker pause {server}")
    try:
        lab.book("scale", "--yes", nodes=THREE, swarm_managers=1, wait_timeout=10).refused(3, "Consul")
    finally:
        lab.machine("sw1").sh(f"docker unpause {server}")
    until(lambda: topology(lab) == expected_topology(THREE, THREE), why=lambda: f"{topology(lab)}")
    with written(lab, THREE, ["sw1"]):
        lab.book("scale", "--yes", nodes=THREE, swarm_managers=1).expect(0)
        assert topology(lab) == expected_topology(THREE, ["sw1"])
        lab.book("scale", "--yes", nodes=THREE).expect(0)
    assert topology(lab) == expected_topology(THREE, THREE)


def test_a_member_is_removed_and_added_again_while_its_node_stays(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--yes", nodes=THREE).expect(0)
    lab.book("run", nodes=THREE, galera_nodes=["sw2", "sw3"]).refused(3, "sw1", "swarmbook scale PARAMS")
    with written(lab, ["sw2", "sw3"], ["sw2"]):
        lab.book("scale", "--yes", nodes=THREE, galera_nodes=["sw2", "sw3"]).expect(0)
        assert (
            topology(lab, "sw2")["size"] == 2 and lab.machine("sw1").sh("docker volume ls -q").count("galera-data") == 1
        )
        lab.book("verify", nodes=THREE, galera_nodes=["sw2", "sw3"]).expect(0)
        lab.book("run", nodes=THREE).expect(0)
    assert topology(lab) == expected_topology(THREE, THREE)


def test_a_replacement_machine_keeps_the_node_name(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--yes", nodes=THREE).expect(0)
    lab.book("replace", "sw9", nodes=THREE).refused(2, "unknown node: sw9")
    lab.book("replace", "sw1", "sw2", "--yes", nodes=THREE).refused(3, "the swarm would lose quorum without sw1, sw2")
    output = lab.book("replace", "sw3", nodes=THREE).expect(2).output
    assert "machine sw3" in output and "CANCEL" in output
    key = lab.machine("sw3").sh("cat /etc/ssh/ssh_host_ed25519_key.pub")
    with written(lab, THREE, ["sw1"]):
        lab.book("replace", "sw3", "--yes", nodes=THREE).expect(0)
    assert topology(lab) == expected_topology(THREE, THREE)
    assert lab.machine("sw3").sh("cat /etc/ssh/ssh_host_ed25519_key.pub") != key
    lab.book("run", nodes=THREE).expect(0)
    assert lab.summary()["changes"] == 0


def test_a_deleted_machine_is_replaced(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--yes", nodes=THREE).expect(0)
    lab.docker.api.remove_container(lab.machine("sw1").container, force=True)
    with written(lab, THREE, ["sw2"]):
        lab.book("replace", "sw1", "--yes", nodes=THREE).expect(0)
    assert topology(lab, "sw2") == expected_topology(THREE, THREE)


def test_the_first_node_can_be_swapped_for_a_new_one(lab: Lab) -> None:
    """sw1 is the bootstrap member and the manager that swarmbook queries. sw4 takes its place."""
    lab.ensure_built()
    lab.book("run", "--yes", nodes=THREE).expect(0)
    new_nodes = ["sw2", "sw3", "sw4"]
    with written(lab, new_nodes, ["sw2"]):
        lab.book("run", "--yes", nodes=new_nodes).expect(0)
    assert topology(lab, "sw2") == expected_topology(new_nodes, new_nodes)
    lab.book("run", nodes=new_nodes).expect(0)
    assert lab.summary()["changes"] == 0
