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
from .test_recovery import DATA, states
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


def machines(lab: Lab) -> None:
    """Machines whose engines and databases lie on ext4, which can be made to forget; btrfs cannot."""
    if lab.folder.exists():
        return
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


def build(lab: Lab) -> None:
    machines(lab)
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


def renew_the_view(lab: Lab, meanwhile: str = "true") -> None:
    """Kill a member and wait until it is back: all three keep another view from then on, in a file that Galera does not sync."""
    lab.machine(NODES[2]).sh(f"docker kill $(docker ps -q --filter name=galera_) && {meanwhile}")
    until(lambda: size(lab) == 2)
    until(lambda: size(lab) == 3)
    # It counts from when it asks for its data.
    synced = "docker exec $(docker ps -q --filter name=galera_) mariadb -N -e \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
    until(lambda: "Synced" in lab.machine(NODES[2]).try_sh(synced)[1])
    time.sleep(1)  # what docs/limits.md grants


def outlast_a_cut(lab: Lab, node: str, files: str) -> None:
    """Cut the power, and find the same in files of a node's disk as before; ``files`` are arguments of ``find``."""
    machine, sums = lab.machine(node), f"find {files} -type f -exec md5sum {{}} + | sort"
    before = machine.sh(sums).splitlines()
    assert before, f"no such files: {files}"
    power_cut(lab)
    until(lambda: machine.try_sh(f"mountpoint {DISK}")[0] == 0)
    lost = set(before) - set(machine.sh(sums).splitlines())
    assert not lost, f"{len(lost)} of {len(before)} files are not as they were, such as {min(lost)}"


def test_images_that_were_sent_just_now_stay(lab: Lab) -> None:
    """The engine syncs its list of layers, and not the files in them."""
    machines(lab)
    lab.book("run", "--to", "03").expect(0)
    # Those that a lab's machine comes with do not lie on this disk.
    lab.machine(NODES[2]).sh("docker rmi $(docker images -q)")
    lab.book("run", "--only", "03").expect(0)
    outlast_a_cut(lab, NODES[2], f"{DISK}/overlay2")


def test_agents_that_began_just_now_go_on(lab: Lab) -> None:
    """Consul does not sync the id that it gives itself, and never starts again on an empty one."""
    machines(lab)
    lab.book("run", "--to", "04").expect(0)
    outlast_a_cut(lab, NODES[2], f"{DISK}/volumes -name node-id")
    lab.book("run", "--to", "05").expect(0)


def test_disks_that_forget_lose_nothing_that_was_acknowledged(lab: Lab) -> None:
    build(lab)
    running = lab.start("use", "--seconds", "120", "--json")
    works(lab, running, 300)
    renew_the_view(lab)
    power_cut(lab)
    done = running.wait().expect(0)
    found = json.loads(done.out[done.out.index("{\n") :])
    assert found["holds"] and found["acknowledged"] > 300, done


def test_a_member_that_was_sent_its_data_just_now_keeps_it(lab: Lab) -> None:
    """The server syncs InnoDB's files, and no others that a state transfer brought: system tables, and each table's definition."""
    build(lab)
    renew_the_view(lab, meanwhile=f"rm -rf {DATA}/*")
    outlast_a_cut(lab, NODES[2], f"{DATA} -name '*.frm'")
    until(lambda: all(state.startswith("Synced, Primary") for state in states(lab).values()))


def test_with_less_than_that_the_loss_is_found(lab: Lab) -> None:
    """The same cut, while servers write their log to the disk once a minute: the application misses what it was promised, and says so."""
    build(lab)
    until(lambda: size(lab) == 3)
    running = lab.start("use", "--seconds", "120", "--json")
    works(lab, running, 100)
    renew_the_view(lab)
    # An agent would set it back. The writer comes last: the endpoint drops it two checks after its agent has stopped.
    careless = 'kill -STOP $(pgrep -f [g]alera-agent); mariadb -e "SET GLOBAL innodb_flush_log_at_timeout = 60, GLOBAL innodb_flush_log_at_trx_commit = 0"'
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
