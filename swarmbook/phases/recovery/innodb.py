"""Read the position of a stopped member from InnoDB."""

from __future__ import annotations

from swarmbook.components.backup.last_transaction import last_transaction_command
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.params import Params
from swarmbook.phases.recovery.decide import Position
from swarmbook.phases.recovery.probe import parse_recovered_position
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe

# Skip a member whose container is running: it reads its own position, and InnoDB allows one server at a time.
_POSITION_SCRIPT = """
d=@{folder}
[ -z "$(@!{running} -q)" ] && docker image inspect @{image} >/dev/null 2>&1 || exit 0
sed -n 's/^uuid: *//p' "$d/data/grastate.dat" | as uuid
@!{asked} | as position
"""


def innodb_position_probe(params: Params, node: str, image: str) -> Probe[Position | None]:
    """Build a probe that reads a stopped member's position from InnoDB.

    The probe returns None if the node lacks the image.
    """
    folder = data_folder(params)
    script = sh(
        _POSITION_SCRIPT,
        folder=folder,
        running=docker_ps_command(service_name(params, node)),
        image=image,
        asked=last_transaction_command(params, f"swarmbook-ask-{service_name(params, node)}", f"{folder}/data", image),
    )
    return Probe(script, _parse_position)


def _parse_position(facts: Facts) -> Position | None:
    return parse_recovered_position(facts.get("position", ()), "".join(facts.get("uuid", ())))
