"""Derive a member's buffer pool, redo log, gcache and applier threads from its node."""

from dataclasses import dataclass, replace

from swarmbook.components.galera.data import data_folder
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, number

#: Memory for the system, Docker, Consul, the endpoint, monitoring and a running backup.
_RESERVED_MEMORY_MB = 1024
#: The most memory that a lab node is assumed to have. With this limit, adding a node to a small lab does not resize and
#: restart the other members.
_MAX_LAB_NODE_MEMORY_MB = 4096
#: The maximum size of the redo log and of the gcache. Crash recovery may have to read both files completely.
_MAX_REDO_LOG_OR_GCACHE_MB = 2048


@dataclass(frozen=True)
class Machine:
    """A node's resources. The default values are used for a node that does not exist yet.

    Args:
        disk_mb: The size of the file system that holds the data, in MiB.
        shared: The node is a lab container, so it reports the memory and cores of the whole computer.
    """

    memory_mb: int = 1024
    cores: int = 1
    disk_mb: int = 10240
    shared: bool = False


@dataclass(frozen=True)
class Sizes:
    """The sizes for one member, in MiB."""

    buffer_pool_mb: int
    redo_log_mb: int
    gcache_mb: int
    applier_threads: int


def sizes_for(machine: Machine, nodes: int) -> Sizes:
    """Calculate a member's sizes from its node's resources.

    No size is smaller than it would be with automatic sizing turned off.

    Example:
        >>> sizes_for(Machine(memory_mb=15_990, cores=4, disk_mb=100_000), nodes=3)
        Sizes(buffer_pool_mb=10240, redo_log_mb=2048, gcache_mb=2048, applier_threads=8)

    Args:
        machine: The member's node.
        nodes: The number of nodes in the cluster. The nodes of a lab share half of the computer's memory.
    """
    if machine.shared:
        memory_mb = min(machine.memory_mb // 2 // nodes, _MAX_LAB_NODE_MEMORY_MB)
        machine = replace(machine, memory_mb=memory_mb, cores=machine.cores // nodes)
    pool = max(_round_down_mb((machine.memory_mb - _RESERVED_MEMORY_MB) * 3 // 4), 128)
    file = min(_round_down_mb(machine.disk_mb // 20), _MAX_REDO_LOG_OR_GCACHE_MB)
    return Sizes(pool, max(min(pool // 2, file), 96), max(min(pool, file), 128), min(max(2 * machine.cores, 2), 16))


def _round_down_mb(mb: int) -> int:
    """Round down coarsely. The reported memory varies slightly between kernels, and a new size restarts the member."""
    step = 1 << max(mb.bit_length() - 4, 7)
    return mb // step * step


_SCRIPT = """d=@{folder}
while [ ! -d "$d" ]; do d=$(dirname "$d"); done
awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo | as memory
nproc | as cores
df -Pk "$d" | awk 'NR == 2 { print $2 }' | as disk
[ ! -e /usr/local/sbin/lab-machine ] || echo yes | as shared"""


def machine_probe(params: Params) -> Probe[Machine]:
    """Build a probe for a node's resources. The data directory does not have to exist yet."""

    def read(facts: Facts) -> Machine:
        memory_kb, cores, disk_kb = (number(facts[name][0]) for name in ("memory", "cores", "disk"))
        return Machine(memory_kb >> 10, cores, disk_kb >> 10, "shared" in facts)

    return Probe(sh(_SCRIPT, folder=data_folder(params)), read)
