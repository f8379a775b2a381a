"""Derive parameters that omit some nodes."""

from collections.abc import Iterable

from swarmbook.base.errors import UsageError
from swarmbook.base.text import join_with_verb
from swarmbook.params.schema import Params


def without_nodes(params: Params, names: Iterable[str], *, needs_manager: bool = True) -> Params:
    """Return the parameters without the named nodes. The remaining nodes keep their roles.

    Example:
        >>> without_nodes(Params(nodes=["sw1", "sw2", "sw3"]), ["sw1"]).managers()
        ['sw2', 'sw3']

    Raises:
        UsageError: A name is not in the cluster, or no member would remain, or no manager although one is needed.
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
    if not members or (needs_manager and not managers):
        raise UsageError(
            f"no {'manager' if members else 'member'} would be left",
            where=f"--without {' --without '.join(skipped)}",
            wanted=f"one of {', '.join(params.managers() if members else params.members())}",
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
