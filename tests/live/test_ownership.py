"""``destroy`` removes only what swarmbook created, wherever the run stopped."""

import pytest

from .conftest import free_ports

SETTINGS = '{"max-concurrent-downloads": 7}'
#: The host's owner has a stack with the same name as one of swarmbook's stacks.
OWNERS_SWARM = """docker swarm init --advertise-addr eth0 > /dev/null
echo secret | docker secret create theirs -
docker service create -d --no-resolve-image --replicas 0 --name consul_web --label com.docker.stack.namespace=consul localhost:1/web
docker volume create --label com.docker.stack.namespace=consul consul_data"""
LIST_OWNERS_OBJECTS = """docker info -f '{{.Swarm.LocalNodeState}} {{.Swarm.Cluster.ID}}'
docker service ls -q; docker secret ls -q; docker volume ls -q"""


@pytest.fixture(scope="module")
def lab(make_lab):
    (port,) = free_ports(1)
    lab = make_lab(
        ["h1"],
        provider="generic",
        hosts=[f"h1=deploy@127.0.0.1:{port}"],
        ssh_key_file="hosts/id_ed25519",
        storage_layout="existing",
        swarm_managers=1,
    )
    lab.swarmbook("lab-hosts", lab.file()).expect(0)
    lab.host("h1").sh(
        "mkdir -p /lab/docker /var/lib/docker /etc/docker && mount --bind /lab/docker /var/lib/docker && "
        f"echo '{SETTINGS}' > /etc/docker/daemon.json && systemctl start docker"
    )
    return lab


def test_destroy_after_a_failed_preflight_keeps_the_host_owners_swarm(lab):
    host = lab.host("h1")
    host.sh(OWNERS_SWARM)
    before = host.sh(LIST_OWNERS_OBJECTS)
    assert before.startswith("active ") and before.endswith("consul_data")
    lab.book("run").refused(1, "swarmbook explain port-held")
    lab.book("destroy", "--yes").expect(0)
    assert (host.sh(LIST_OWNERS_OBJECTS), host.sh("cat /etc/docker/daemon.json")) == (before, SETTINGS)
    host.sh("docker swarm leave --force")


def test_a_host_of_another_cluster_is_refused_and_left_alone(lab):
    lab.book("run", "--to", "03").expect(0)
    other = f"{lab.name}-other"
    lab.book("run", cluster=other).refused(1, "cluster on this host", lab.name)
    lab.book("destroy", "--yes", cluster=other).expect(0)
    assert lab.host("h1").sh("docker info -f '{{.Swarm.LocalNodeState}}'") == "active"


def test_a_run_adds_missing_ownership_records(lab):
    """Version 0.1.0 wrote no ownership records."""
    host = lab.host("h1")
    swarm = host.sh("rm /etc/swarmbook/cluster /etc/swarmbook/swarm; docker info -f '{{.Swarm.Cluster.ID}}'")
    lab.book("run", "--only", "03").expect(0)
    assert host.sh("cat /etc/swarmbook/cluster /etc/swarmbook/swarm").split() == [lab.name, swarm]


def test_destroy_keeps_a_swarm_that_the_host_owner_created_after_ours(lab):
    host = lab.host("h1")
    host.sh(f"docker swarm leave --force\n{OWNERS_SWARM}")
    before = host.sh(LIST_OWNERS_OBJECTS)
    lab.book("run", "--only", "03").refused(3, "swarmbook explain engine-in-a-swarm")
    lab.book("destroy", "--yes").expect(0)
    assert host.sh("ls -d /etc/swarmbook /etc/docker/swarmbook 2>/dev/null; cat /etc/docker/daemon.json") == SETTINGS
    assert host.sh(LIST_OWNERS_OBJECTS) == before


def test_repeating_an_interrupted_destroy_keeps_the_host_owners_docker_settings(lab):
    """The interrupted destroy has already restored the settings, but has not removed the ownership record."""
    host = lab.host("h1")
    host.sh("mkdir /etc/swarmbook && echo running > /etc/swarmbook/engine-before")
    lab.book("destroy", "--yes").expect(0)
    assert host.sh("ls -d /etc/swarmbook 2>/dev/null; cat /etc/docker/daemon.json") == SETTINGS
