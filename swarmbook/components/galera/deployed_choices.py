"""Keep a default from changing how an existing database takes writes or uses memory.

The saved stack file holds the values with which the members were deployed. Releases up to 0.6.0 saved none, and had
other defaults.
"""

from collections.abc import Collection
from dataclasses import replace
from typing import Any

import yaml

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.galera.members import endpoint_name, endpoint_stack
from swarmbook.components.swarm.stack import saved_file
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
lazy from swarmbook.state.kit import RecoveryKit

_KEY = "x-swarmbook"
_EARLIER_DEFAULTS = {"with_endpoint": False, "mariadb_sizing": "manual"}


def choices_entry(params: Params) -> dict[str, Any]:
    """Return the entry of the members' stack file that holds the chosen values. Docker ignores it."""
    return {_KEY: {name: getattr(params, name) for name in _EARLIER_DEFAULTS}}


def _read_choices(stack_file: bytes, *, has_endpoint: bool) -> dict[str, Any]:
    choices = dict(yaml.safe_load(stack_file).get(_KEY, _EARLIER_DEFAULTS))
    # Notebook 20 deploys the endpoint whatever the parameter's value is.
    choices["with_endpoint"] |= has_endpoint
    return choices


def with_kit_choices(kit: RecoveryKit) -> RecoveryKit:
    """Add the deployed values to a kit's parameters, which omit the defaults of the release that exported the kit."""
    params = Params(mariadb_cluster_name=kit.parameters.get("mariadb_cluster_name", Params().mariadb_cluster_name))
    members, endpoint = (
        f"cluster/stacks/{name}.yaml" for name in (params.mariadb_cluster_name, endpoint_stack(params))
    )
    if members not in kit.files:
        return kit
    choices = _read_choices(kit.files[members], has_endpoint=endpoint in kit.files)
    differing = {name: value for name, value in choices.items() if value != getattr(params, name)}
    return replace(kit, parameters={**differing, **kit.parameters})


def unstated_choices(params: Params, stated: Collection[str]) -> dict[str, Any]:
    """Return the deployed values that differ from the defaults, for the parameters that are not ``stated``."""
    cluster = Cluster(params.cluster)
    file = saved_file(cluster, params.mariadb_cluster_name)
    names = _EARLIER_DEFAULTS.keys() - set(stated)
    if not names or not file.exists():
        return {}
    deployed = _read_choices(file.read_bytes(), has_endpoint=saved_file(cluster, endpoint_stack(params)).exists())
    return {name: deployed[name] for name in sorted(names) if deployed[name] != getattr(params, name)}


def with_deployed_choices(params: Params) -> Params:
    """Return the parameters that describe the cluster as it is, for a command that does not deploy the members."""
    return params.model_copy(update=unstated_choices(params, params.model_fields_set))


def require_stated_choices(params: Params, stated: Collection[str]) -> None:
    """Raise UsageError if a deployment would replace a deployed value with a default."""
    unstated = unstated_choices(params, stated)
    effects = []
    choices = []
    if "with_endpoint" in unstated:
        effects.append("every member accepts writes now, and the default makes all but one read-only")
        choices += [
            "with_endpoint: false      keeps several writers",
            f"with_endpoint: true       elects one writer; applications must then connect to {_writer_address(params)}",
        ]
    if "mariadb_sizing" in unstated:
        effects.append("the members have fixed sizes now, and the default gives them most of each node's memory")
        choices += [
            "mariadb_sizing: manual    keeps the sizes",
            "mariadb_sizing: auto      sizes the members for their nodes",
        ]
    if unstated:
        raise UsageError(
            f"a default would change this cluster, so the parameter file must set {' and '.join(unstated)}; nothing was changed",
            where=f"cluster {params.cluster}",
            seen="\n".join(effects),
            next="\n".join(["add a line for each parameter to the file, and repeat the command:", *choices]),
            code=Code.DEFAULT_CHANGED,
        )


def require_memory_for_second_database(params: Params) -> None:
    """Refuse to size a new database for whole nodes that already hold another database."""
    own = saved_file(Cluster(params.cluster), params.mariadb_cluster_name)
    if params.mariadb_sizing == "manual" or params.mariadb_buffer_pool != Params().mariadb_buffer_pool or own.exists():
        return
    for file in sorted(own.parent.glob("*.yaml")):
        services = yaml.safe_load(file.read_bytes())["services"]
        if any(
            "GALERA_MEMBER" in services[node].get("environment", ()) for node in services.keys() & set(params.members())
        ):
            raise UsageError(
                f"automatic sizing would give this database the memory that the database {file.stem} uses; nothing was changed",
                where=f"cluster {params.cluster}",
                next="set mariadb_buffer_pool to this database's share of the memory, such as 2G; then repeat the command",
            )


def _writer_address(params: Params) -> str:
    overlay = f"{endpoint_name(params, 'writer')}:3306 on the overlay {params.overlay_network}"
    if params.endpoint_writer_port:
        return f"port {params.endpoint_writer_port} of any node, or to {overlay}"
    return f"{overlay}, or to a port that you publish with endpoint_writer_port"
