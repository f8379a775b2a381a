"""Report the serving members whose names do not resolve on other nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from swarmbook.base.codes import Code
from swarmbook.components.galera.members import member_name, service_name
from swarmbook.model.checks import Check
from swarmbook.params import Params


def nodes_lacking_names(params: Params, lost_names: Mapping[str, Iterable[str]]) -> dict[str, list[str]]:
    """Return the nodes that cannot resolve a member, by that member's node.

    Args:
        lost_names: The members that each node cannot resolve.
    """
    lacking = {
        node: [other for other, members in lost_names.items() if member_name(params, node) in members]
        for node in params.members()
    }
    return {node: others for node, others in lacking.items() if others}


def repair_command(params: Params, node: str) -> str:
    """Return the command, for a manager, that publishes a member's names again."""
    return f"docker service update --force {service_name(params, node)}"


def lost_name_checks(params: Params, lost_names: Mapping[str, Iterable[str]]) -> list[Check]:
    """Return a failed check for each member whose name is lost."""
    return [
        Check(
            node,
            "the member's name",
            wanted="resolves on every node",
            seen=f"lost on {', '.join(others)}; on a manager, run: {repair_command(params, node)}",
            ok=False,
            code=Code.NAME_LOST,
        )
        for node, others in nodes_lacking_names(params, lost_names).items()
    ]
