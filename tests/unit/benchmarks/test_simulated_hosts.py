"""The benchmark with simulated SSH hosts."""

import functools
from pathlib import Path

import pytest

from benchmarks.hosts import describe_growth
from benchmarks.simulated_hosts import ReplayResponder, simulate_hosts
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.probe import Probe
from swarmbook.state.cluster import Cluster

HOSTNAME_PROBE = Probe(sh("hostname | as name"), lambda facts: "".join(facts["name"]))


@pytest.mark.slow
def test_a_fleet_probes_more_hosts_than_its_limit_of_concurrent_logins(tmp_path: Path) -> None:
    cluster = Cluster("many", tmp_path)
    cluster.folder.mkdir(parents=True)
    generate_key(cluster.key_file, "operator")
    with simulate_hosts(
        40, functools.partial(ReplayResponder, {str(HOSTNAME_PROBE.command): "name\n one of many\n"}), 0
    ) as servers:
        nodes = [Node(f"h{port}", "", "", "127.0.0.1", Endpoint("127.0.0.1", port), key) for port, key in servers]
        cluster.save_nodes(nodes, "generic")
        fleet = Fleet(cluster, nodes, Transcript())
        try:
            assert fleet.each(lambda host: host.ask(HOSTNAME_PROBE)) == {node.name: "one of many" for node in nodes}
        finally:
            fleet.close()


def test_the_slowdown_from_10_to_100_hosts_is_compared_with_the_target_ratio() -> None:
    few = {"hosts": 10, "plan_s": 2.0, "first_s": 10.0, "again_s": 8.0, "login_s": 0.2, "ask_s": 2.8, "work_s": 1.0}
    many = {"hosts": 100, "plan_s": 2.0, "first_s": 47.0, "again_s": 8.0, "login_s": 1.3, "ask_s": 6.3, "work_s": 6.5}
    few["bare_s"] = 3.0
    many |= {"bare_s": 6.0, "logins": 3, "commands": 12}
    assert describe_growth(few, many) == [
        "plan: 100 hosts take 1.0 times as long as 10; target: at most 1.3",
        "first run: 100 hosts take 4.7 times as long as 10; target: at most 1.3",
        "second run: 100 hosts take 1.0 times as long as 10; target: at most 1.3",
        "Bottleneck: logging in to 100 hosts and probing them takes 7.6 s. The runner's CPU time on one core is 6.5 s, "
        "and another core simulates the hosts",
        "The target allows a second run to take 2.4 s longer for 100 hosts; paramiko alone takes 3.0 s longer for its 3 logins and 12 commands per host",
    ]
