"""Typical company servers can form a cluster without being reconfigured first."""

import pytest

from .conftest import free_ports

pytestmark = pytest.mark.long
NODES = ["h1", "h2"]


def test_hosts_with_their_own_hostnames_a_broad_route_and_a_single_disk_are_supported(make_lab):
    hosts = [f"{name}=deploy@127.0.0.1:{port}" for name, port in zip(NODES, free_ports(2))]
    lab = make_lab(NODES, provider="generic", hosts=hosts, ssh_key_file="key", swarm_managers=1)
    lab.swarmbook("lab-hosts", lab.file()).expect(0)
    # Node h1 deliberately has the hostname "h2", which is another node's name.
    hostnames = {"h1": "h2", "h2": "DB-02.corp.example"}
    for name, hostname in hostnames.items():
        # A container's root file system cannot hold Docker's data, so the second disk stands in for a system disk.
        lab.host(name).sh(f"""set -e
            hostname {hostname}
            echo 0123456789abcdef0123456789abcdef > /etc/machine-id
            echo 192.0.2.77 h1 h2 {hostname} >> /etc/hosts
            ip route add 10.0.0.0/8 dev eth0
            mkfs.btrfs -q /dev/disk/by-id/lab-second-disk
            mkdir -p /var/lib/docker && mount /dev/disk/by-id/lab-second-disk /var/lib/docker""")
    lab.book("run").expect(0)
    for name, hostname in hostnames.items():
        assert lab.host(name).sh("hostname") == hostname
        assert "/var/lib/docker" not in lab.host(name).sh("cat /etc/fstab")
    lab.book("roll", "members").expect(0)
    lab.book("plan", "--check").expect(0)
    lab.book("scale", "--yes", nodes=["h1"], hosts=hosts[:1]).expect(0)
    assert lab.host("h1").sh("docker node ls --format '{{.Hostname}}'") == "h2"
