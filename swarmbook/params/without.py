"""Derive parameters that omit some nodes."""

from __future__ import annotations

from collections.abc import Iterable

from swarmbook.base.errors import UsageError
from swarmbook.base.text import join_with_verb
from swarmbook.params.schema import Params


def without_nodes(params: Params, names: Iterable[str]) -> Params:
    """Return the parameters without the named nodes. The remaining nodes keep their roles.

    Example:
        >>> without_nodes(Params(nodes=["sw1", "sw2", "sw3"]), ["sw1"]).managers()
        ['sw2', 'sw3']

    Raises:
        UsageError: A name is not in the cluster, or no manager or no member would remain.
    """
    skipped = list(dict.fromkeys(names))
    if unknown := [name for name in skipped if name not in params.nodes]:
        raise UsageError(
            f"{join_with_verb(unknown, 'is', 'are')} not in the cluster",
            where="--without",
            wanted=", ".join(params.nodes),
            next="specify one of these nodes",
        )
    managers = [name for name in params.managers() if name not in skipped]
    members = [name for name in params.members() if name not in skipped]
    if not managers or not members:
        raise UsageError(
            f"no {'member' if managers else 'manager'} would be left",
            where=f"--without {' --without '.join(skipped)}",
            wanted=f"one of {', '.join(params.members() if managers else params.managers())}",
            next="skip fewer nodes",
        )
    return params.model_copy(
        update={
            "nodes": [name for name in params.nodes if name not in skipped],
            "swarm_managers": len(managers),
            "galera_nodes": members if params.galera_nodes else [],
            "without": list(dict.fromkeys([*params.without, *skipped])),
        }
    )
