"""A power cut that discards all unsynced writes must not lose an acknowledged commit."""

import fcntl
import json
import os
import struct
import subprocess
import time
from collections.abc import Callable

import pytest

from .conftest import Lab, until
from .test_recovery import DATA, states
from .test_workload import wait_for_commits, writer
from .writer import ask

pytestmark = pytest.mark.long
NODES = ["f1", "f2", "f3"]
DISK = "/var/lib/docker"
#: EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH: stop the file system at once, without any further writes.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(
        NODES,
        lab_disk_gb=6,
        storage_layout="existing",
        mariadb_port=3306,
        with_endpoint=True,
        endpoint_writer_port=3307,
    )


def create_machines(lab: Lab) -> None:
    """Create the machines with Docker's data on ext4, which can discard unsynced writes. btrfs cannot."""
    if lab.folder.exists():
        return
    lab.book("run", "--only", "01").expect(0)
    for node in NODES:
        machine = lab.machine(node)
        # The disk is a loop device, so it is also visible on this computer.
        disk = machine.sh("readlink -f /dev/disk/by-id/lab-second-disk")
        subprocess.run(["mkfs.ext4", "-q", disk], check=True)
        machine.sh(
            f"""set -e
mkdir -p {DISK}
echo "UUID=$(blkid -p -s UUID -o value {disk}) {DISK} ext4 defaults 0 2" >> /etc/fstab
systemctl stop docker.socket docker 2>/dev/null || true
mount {DISK}"""
        )


def build(lab: Lab) -> None:
    create_machines(lab)
    lab.ensure_built()


def power_cut(lab: Lab) -> None:
    """Discard the unsynced writes of all machines at the same time, and restart the machines."""
    found = [lab.machine(node).inspect() for node in NODES]
    disks = [os.open(f"/proc/{each['State']['Pid']}/root{DISK}", os.O_RDONLY) for each in found]
    for disk in disks:
        fcntl.ioctl(disk, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(disk)
    for each in found:
        lab.docker.api.kill(each["Id"])
    for node in NODES:
        lab.machine(node).start()


def cluster_size(lab: Lab) -> int:
    """Return the cluster size that the first member reports."""
    return int(ask(lab, NODES[0], "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1])


def force_new_view(lab: Lab, meanwhile: str = "true") -> None:
    """Kill a member and wait until it rejoins. Every member then saves a new view, which Galera does not fsync."""
    lab.machine(NODES[2]).sh(f"docker kill $(docker ps -q --filter name=galera_) && {meanwhile}")
    until(lambda: cluster_size(lab) == 2)
    until(lambda: cluster_size(lab) == 3)
    # A joiner counts toward the cluster size as soon as it requests a state transfer, so also wait for Synced.
    synced = "docker exec $(docker ps -q --filter name=galera_) mariadb -N -e \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
    until(lambda: "Synced" in lab.machine(NODES[2]).try_sh(synced)[1])
    time.sleep(1)  # Let the members save the new view.


def assert_files_survive_power_cut(lab: Lab, node: str, files: str) -> None:
    """Cut the power, and assert that some files on a node are unchanged. ``files`` are arguments for ``find``."""
    machine, sums = lab.machine(node), f"find {files} -type f -exec md5sum {{}} + | sort"
    before = machine.sh(sums).splitlines()
    assert before, f"no such files: {files}"
    power_cut(lab)
    until(lambda: machine.try_sh(f"mountpoint {DISK}")[0] == 0)
    lost = set(before) - set(machine.sh(sums).splitlines())
    assert not lost, f"{len(lost)} of {len(before)} files have changed, such as {min(lost)}"


def test_newly_loaded_images_survive_a_power_cut(lab: Lab) -> None:
    """Docker syncs its list of layers, but not the files in them."""
    create_machines(lab)
    lab.book("run", "--to", "03").expect(0)
    # Remove the preloaded images, which are not on the disk under test, so that phase 03 loads them again.
    lab.machine(NODES[2]).sh("docker rmi $(docker images -q)")
    lab.book("run", "--only", "03").expect(0)
    assert_files_survive_power_cut(lab, NODES[2], f"{DISK}/overlay2")


def test_new_consul_agents_survive_a_power_cut(lab: Lab) -> None:
    """Consul does not sync its node ID, and cannot start if that file is empty."""
    create_machines(lab)
    lab.book("run", "--to", "04").expect(0)
    assert_files_survive_power_cut(lab, NODES[2], f"{DISK}/volumes -name node-id")
    lab.book("run", "--to", "05").expect(0)


def test_a_power_cut_loses_no_acknowledged_commit(lab: Lab) -> None:
    build(lab)
    running = lab.start("use", "--seconds", "120", "--json")
    wait_for_commits(lab, running, 300)
    force_new_view(lab)
    power_cut(lab)
    done = running.wait().expect(0)
    found = json.loads(done.out[done.out.index("{\n") :])
    assert found["holds"] and found["acknowledged"] > 300, done


def test_data_from_a_recent_state_transfer_survives_a_power_cut(lab: Lab) -> None:
    """After a state transfer, the server syncs InnoDB's files, but not the system tables or table definitions."""
    build(lab)
    force_new_view(lab, meanwhile=f"rm -rf {DATA}/*")
    assert_files_survive_power_cut(lab, NODES[2], f"{DATA} -name '*.frm'")
    until(lambda: all(state.startswith("Synced, Primary") for state in states(lab).values()))


def test_lost_commits_are_detected_when_the_redo_log_is_not_flushed(lab: Lab) -> None:
    """The negative control: with the redo log flushed once a minute, the application reports lost commits."""
    build(lab)
    until(lambda: cluster_size(lab) == 3)
    running = lab.start("use", "--seconds", "120", "--json")
    wait_for_commits(lab, running, 100)
    force_new_view(lab)
    # Freeze the agents, which would turn flushing back on. Freeze the writer's agent last, because the endpoint drops
    # the writer after two failed health checks.
    disable_flushing = (
        'mariadb -e "SET GLOBAL innodb_flush_log_at_timeout = 60, GLOBAL innodb_flush_log_at_trx_commit = 0"'
    )
    last = until(lambda: writer(lab))
    for node in sorted(NODES, key=lambda node: node == last):
        lab.machine(node).signal_agent("STOP")
        lab.machine(node).sh(f"docker exec $(docker ps -q --filter name=galera_) bash -ec '{disable_flushing}'")
    wait_for_commits(lab, running, 10)
    power_cut(lab)
    done = running.wait()
    found = json.loads(done.out[done.out.index("{\n") :])
    lost = [each for each in found["checks"] if each["name"] == "acknowledged commits present" and not each["ok"]]
    assert done.code == 1 and not found["holds"], done
    assert lost and "no answer" not in str(lost), lost
