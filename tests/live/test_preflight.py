"""The preflight checks find faults before anything is installed, and leave nothing behind on the machines."""

from collections.abc import Callable

import pytest

from .conftest import Lab

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(["p1", "p2"], swarm_managers=1)
    lab.book("run", "--only", "01").expect(0)
    return lab


def assert_preflight_fails(lab: Lab, *parts: str, **changes: object) -> None:
    lab.book("run", "--to", "02", **changes).refused(1, "CheckFailed", *parts)
    assert lab.summary()["chapters"][1]["status"] == "not-run", "02 would have put something on them"
    for name in ("p1", "p2"):
        assert (
            lab.machine(name).sh(
                "ls -d /run/swarmbook-preflight* 2>/dev/null; ip -o link | grep swbprobe; pgrep systemd-socket; true"
            )
            == ""
        )


def test_the_error_for_a_subnet_conflict_suggests_a_free_subnet(lab: Lab) -> None:
    p2 = lab.machine("p2")
    p2.sh("ip route add 10.200.0.128/25 dev eth0")
    assert_preflight_fails(lab, "10.200.0.128/25", "overlay_subnet: 10.200.1.0/24", "swarmbook explain subnet-taken")
    lab.book("run", "--only", "01", overlay_subnet="10.200.1.0/24").expect(0)
    p2.sh("ip route del 10.200.0.128/25")


def test_a_port_in_use_is_reported_with_its_owner(lab: Lab) -> None:
    p1 = lab.machine("p1")
    p1.sh(
        "systemd-run -q --unit=squatter /usr/sbin/sshd -D -p 2377 -o PidFile=none; for i in $(seq 100); do ss -Hltn 'sport = :2377' | grep -q . && break; sleep 0.1; done"
    )
    assert_preflight_fails(
        lab,
        "p1: ports: expected free, or used by swarmbook, actual held: 2377/tcp (swarm) by sshd",
        "swarmbook explain port-held",
    )
    # A listener on loopback does not conflict with the nodes' addresses.
    p1.sh(
        "systemctl stop squatter; systemd-run -q --unit=squatter /usr/sbin/sshd -D -o ListenAddress=127.0.0.1:2377 -o PidFile=none"
    )
    lab.book("run", "--only", "01").expect(0)
    p1.sh("systemctl stop squatter")


def test_closed_ports_are_reported(lab: Lab) -> None:
    p2 = lab.machine("p2")
    rules = ["tcp --dport 2377 -j DROP", "udp --dport 4789 -j DROP", "udp --dport 8301 -j REJECT"]
    p2.sh("; ".join(f"iptables -A INPUT -p {rule}" for rule in rules))
    assert_preflight_fails(
        lab,
        "p1: ports on the other nodes: expected reached, actual not reached: 2377/tcp, 4789/udp, 8301/udp of p2",
        "swarmbook explain ports-closed",
    )
    p2.sh("; ".join(f"iptables -D INPUT -p {rule}" for rule in rules))
    lab.book("run", "--only", "01").expect(0)


def test_a_path_mtu_below_the_interface_mtu_is_reported(lab: Lab) -> None:
    p2 = lab.machine("p2")
    p2.sh("iptables -A INPUT -p icmp -m length --length 1451:65535 -j DROP")
    assert_preflight_fails(
        lab,
        "p1: MTU to the other nodes: expected 1500 bytes without fragmentation, actual not to p2",
        "overlay_mtu",
        "swarmbook explain packets-too-large",
    )
    lab.book("run", "--only", "01", overlay_mtu=1400).expect(0)
    p2.sh("iptables -D INPUT -p icmp -m length --length 1451:65535 -j DROP")


def test_clock_skew_is_reported(lab: Lab) -> None:
    """Lab machines share one clock, so the test replaces `date` on one machine."""
    p2 = lab.machine("p2")
    p2.sh(
        """printf '#!/bin/sh\\nexec /bin/date -d "90 seconds" "$@"\\n' > /usr/local/bin/date && chmod +x /usr/local/bin/date"""
    )
    try:
        assert_preflight_fails(lab, "s behind p2", "s ahead of p1", "swarmbook explain clocks-differ")
    finally:
        p2.sh("rm /usr/local/bin/date")
    lab.book("run", "--only", "01").expect(0)


def test_listeners_of_a_killed_preflight_are_cleaned_up(lab: Lab) -> None:
    """The next preflight must not mistake the leftover listeners for another program's."""
    p2 = lab.machine("p2")
    p2.sh(
        """dir=$(mktemp -d /run/swarmbook-preflight-XXXXXX)
systemd-run -q --unit=left systemd-socket-activate -l 0.0.0.0:2377 /bin/sleep infinity
until ss -Hltn 'sport = :2377' | grep -q .; do sleep 0.1; done
systemctl show -p MainPID --value left > $dir/pids"""
    )
    # The simulated listener must have its own process group, like the preflight's real listeners.
    assert p2.sh("ps -o pgid= -p $(cat /run/swarmbook-preflight-*/pids)").strip() == p2.sh(
        "cat /run/swarmbook-preflight-*/pids"
    )
    lab.book("run", "--only", "01").expect(0)
    assert p2.try_sh("ls -d /run/swarmbook-preflight-*")[0] != 0


def test_the_preflight_waits_for_the_first_boot_to_finish(lab: Lab) -> None:
    p1 = lab.machine("p1")
    p1.sh(
        "mkdir -p /run/cloud-init && touch /run/cloud-init/enabled && echo 'Unpacking jq' > /var/log/cloud-init-output.log"
    )
    lab.book("run", "--only", "01", wait_timeout=10).refused(
        3,
        "after 10 s waiting for: p1 has finished its first boot",
        "cloud-init is running: Unpacking jq",
        "swarmbook explain starts-yet",
    )
    running = lab.start("run", "--only", "01")
    running.until(lambda: "Run the preflight checks" in running.output)
    p1.sh("touch /run/cloud-init/result.json")
    running.wait().expect(0)
    p1.sh("rm -r /run/cloud-init /var/log/cloud-init-output.log")


HOLD_DPKG_LOCK = """perl -e 'use Fcntl; open F, ">>/var/lib/dpkg/lock-frontend"; my $$l = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0); fcntl(F, F_SETLK, $$l) or die; sleep 1000'"""


def test_the_preflight_waits_for_a_busy_package_manager(lab: Lab) -> None:
    """This simulates unattended-upgrades on a new machine."""
    p1 = lab.machine("p1")
    p1.sh(
        f"systemd-run -q --unit=upgrades {HOLD_DPKG_LOCK}; for i in $(seq 100); do ls -l /proc/[0-9]*/fd 2>/dev/null | grep -q lock-frontend && break; sleep 0.1; done"
    )
    assert p1.try_sh("apt-get install -y jq")[0] != 0, "it holds the lock"
    lab.book("run", "--only", "01").expect(0)
    lab.book("run", "--only", "02", packages=["jq"], wait_timeout=10).refused(
        3,
        "after 10 s waiting for: the package manager on p1 is free",
        "perl (process",
        "swarmbook explain packages-locked",
    )
    running = lab.start("run", "--only", "02", packages=["jq"])
    running.until(lambda: "the package manager on p1 is free" in running.output)
    p1.sh("systemctl stop upgrades")
    running.wait().expect(0)
    assert p1.sh("jq --version").startswith("jq-")


def test_a_cluster_port_is_not_reported_as_closed_after_a_power_cut(lab: Lab) -> None:
    """The database port is published when the containers start, but refuses connections until the members meet."""
    lab.book("run", mariadb_port=3306).expect(0)
    machines = [lab.machine(name) for name in ("p1", "p2")]
    for machine in machines:
        lab.docker.api.kill(machine.container)
    for machine in machines:
        machine.start()
    for _ in range(3):  # repeat while the engines, agents and members are starting
        lab.book("run", "--only", "01", mariadb_port=3306).expect(0)
