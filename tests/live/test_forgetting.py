"""A power cut of all machines whose disks forget what was not synced: what was acknowledged is there all the same."""

from __future__ import annotations

import fcntl
import json
import os
import struct
import subprocess
import time
from collections.abc import Callable

import pytest

from .conftest import Lab, until
from .test_use import works, writer
from .writer import ask

pytestmark = pytest.mark.long
NODES = ["f1", "f2", "f3"]
DISK = "/var/lib/docker"
#: EXT4_IOC_SHUTDOWN, and EXT4_GOING_FLAGS_NOLOGFLUSH: the file system ends here and now, and writes nothing more.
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


def build(lab: Lab) -> None:
    """A cluster whose engines and databases lie on ext4, which can be made to forget; btrfs cannot."""
    lab.book("run", "--only", "01").expect(0)
    for node in NODES:
        machine = lab.machine(node)
        # A loop device, which is this computer's as well.
        disk = machine.sh("readlink -f /dev/disk/by-id/lab-second-disk")
        subprocess.run(["mkfs.ext4", "-q", disk], check=True)
        machine.sh(
            f"""set -e
mkdir -p {DISK}
echo "UUID=$(blkid -p -s UUID -o value {disk}) {DISK} ext4 defaults 0 2" >> /etc/fstab
systemctl stop docker.socket docker 2>/dev/null || true
mount {DISK}"""
        )
    lab.need()


def power_cut(lab: Lab) -> None:
    """Take the power from all machines and from their disks' caches, at the same moment."""
    found = [lab.machine(node).inspect() for node in NODES]
    disks = [os.open(f"/proc/{each['State']['Pid']}/root{DISK}", os.O_RDONLY) for each in found]
    for disk in disks:
        fcntl.ioctl(disk, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(disk)
    for each in found:
        lab.docker.api.kill(each["Id"])
    for node in NODES:
        lab.machine(node).start()


def size(lab: Lab) -> int:
    """How many members the first one sees."""
    return int(ask(lab, NODES[0], "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1])


def renew_the_view(lab: Lab) -> None:
    """Kill a member and wait until it is back: all three keep another view from then on, in a file that Galera does not sync."""
    lab.machine(NODES[2]).sh("docker kill $(docker ps -q --filter name=galera_)")
    until(lambda: size(lab) == 2)
    until(lambda: size(lab) == 3)
    # It counts from when it asks for its data.
    synced = "docker exec $(docker ps -q --filter name=galera_) mariadb -N -e \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
    until(lambda: "Synced" in lab.machine(NODES[2]).try_sh(synced)[1])
    time.sleep(1)  # what docs/limits.md grants


def test_disks_that_forget_lose_nothing_that_was_acknowledged(lab: Lab) -> None:
    build(lab)
    running = lab.start("use", "--seconds", "120", "--json")
    works(lab, running, 300)
    renew_the_view(lab)
    power_cut(lab)
    done = running.wait().expect(0)
    found = json.loads(done.out[done.out.index("{\n") :])
    assert found["holds"] and found["acknowledged"] > 300, done


def test_with_less_than_that_the_loss_is_found(lab: Lab) -> None:
    """The same cut, while servers write their log to the disk once a minute: the application misses what it was promised, and says so."""
    if not lab.folder.exists():
        build(lab)
    lab.need()
    until(lambda: size(lab) == 3)
    running = lab.start("use", "--seconds", "120", "--json")
    works(lab, running, 100)
    renew_the_view(lab)
    # An agent would set it back. The writer comes last: the endpoint drops it two checks after its agent has stopped.
    careless = 'kill -STOP $(pgrep -f [i]mages.galera.agent); mariadb -e "SET GLOBAL innodb_flush_log_at_timeout = 60, GLOBAL innodb_flush_log_at_trx_commit = 0"'
    last = until(lambda: writer(lab))
    for node in sorted(NODES, key=lambda node: node == last):
        lab.machine(node).sh(f"docker exec $(docker ps -q --filter name=galera_) bash -ec '{careless}'")
    works(lab, running, 10)
    power_cut(lab)
    done = running.wait()
    found = json.loads(done.out[done.out.index("{\n") :])
    lost = [each for each in found["checks"] if each["name"] == "commits acknowledged, and there" and not each["ok"]]
    assert done.code == 1 and not found["holds"], done
    assert lost and "no answer" not in str(lost), lost
