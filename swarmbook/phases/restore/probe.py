"""Probe each node for the data that a restore would replace."""

from dataclasses import dataclass

from swarmbook.components.galera.data import RESTORED_FILE, data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.params import Params
from swarmbook.phases.restore.install import REPLAYED_TO_FILE
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, number, word

#: The maximum number of schemas to list by name. Any further schemas are only counted.
_MAX_SCHEMAS_SHOWN = 40
_MAX_SCHEMAS = 10_000


@dataclass(frozen=True)
class DataDirectory:
    """A member's data folder on its node.

    Args:
        folder: The folder exists.
        data: It contains a datadir.
        bootstrapped: A bootstrap was started or completed on this node.
        restore_marker: The marker of a restore. It remains until a member starts on the restored data.
        databases: The schemas in the datadir.
        replaced: The highest N of the ``replaced-N`` directories that earlier restores left.
        free: Free disk space, in bytes.
        running: The member's container is running.
        replayed_to: How far the binary logs were replayed, or empty if they were not.
    """

    folder: bool = False
    data: bool = False
    bootstrapped: bool = False
    restore_marker: str = ""
    databases: tuple[str, ...] = ()
    replaced: int = 0
    free: int = 0
    running: bool = False
    replayed_to: str = ""


_SCRIPT = """
d=@{folder}
{ [ ! -d "$d" ] || echo folder
{ [ ! -d "$d/data/mysql" ] && [ ! -e "$d/data/ibdata1" ]; } || echo data
{ [ ! -e "$d/bootstrapped" ] && [ ! -e "$d/bootstrap.used" ]; } || echo founded; } | as there
cut -d ' ' -f 1 "$d/@{mark}" 2>/dev/null | as mark
cat "$d/@{to}" 2>/dev/null | as reached
for f in "$d"/data/*/db.opt; do [ ! -e "$f" ] || basename "$(dirname "$f")"; done | as databases
ls -1 "$d" 2>/dev/null | sed -n 's/^replaced-\\([0-9]\\{1,6\\}\\)$/\\1/p' | as replaced
p=$d; while [ ! -d "$p" ]; do p=$(dirname "$p"); done
df --output=avail -B1 "$p" | tail -n 1 | tr -d ' ' | as free
@!{running} -q | as running
"""


def data_directory_probe(params: Params, node: str) -> Probe[DataDirectory]:
    """Build a probe for the data folder on a node."""
    running = docker_ps_command(service_name(params, node))
    return Probe(
        sh(_SCRIPT, folder=data_folder(params), mark=RESTORED_FILE, to=REPLAYED_TO_FILE, running=running),
        parse_data_directory,
    )


def parse_data_directory(facts: Facts) -> DataDirectory:
    """Parse the output of :func:`data_directory_probe`, or raise ValueError if it is malformed."""
    flags = set(facts["there"])
    names = sorted(line(each) for each in facts["databases"] if each)
    if len(names) > _MAX_SCHEMAS:
        raise ValueError(f"too many schemas: {len(names)}")
    shown = (
        *names[:_MAX_SCHEMAS_SHOWN],
        *([f"and {len(names) - _MAX_SCHEMAS_SHOWN} more"] if len(names) > _MAX_SCHEMAS_SHOWN else []),
    )
    return DataDirectory(
        folder="folder" in flags,
        data="data" in flags,
        bootstrapped="founded" in flags,
        restore_marker=word("".join(facts["mark"])),
        databases=shown,
        replaced=max((number(each, 999_999) for each in facts["replaced"] if each), default=0),
        free=number("".join(facts["free"])),
        running=any(facts["running"]),
        replayed_to=line(" ".join(facts.get("reached", ()))),
    )
