"""Plan the order of removals. This module does no I/O."""

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.components.consul.agent_tokens import plan_revocations
from swarmbook.components.galera.members import service_name
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.model.health import Role
from swarmbook.params import Params
from swarmbook.phases.scale.observe import Topology


def surplus_members(params: Params, topology: Topology) -> list[str]:
    """List the nodes whose member must be removed."""
    desired = {*params.members(), *params.without}
    return [name for name in topology.members if name not in desired]


def surplus_managers(params: Params, topology: Topology) -> list[str]:
    """List the managers that must be demoted."""
    desired = {*params.managers(), *params.without}
    return [name for name, node in topology.swarm.items() if node.role is Role.MANAGER and name not in desired]


def plan_scale(params: Params, topology: Topology) -> list[Change]:
    """Plan the removals in order: members, Consul agents and tokens, manager roles, swarm nodes, and finally machines.

    Raises:
        WorldError: No Synced member or no manager would remain, a remaining member is not Synced, or a leaving node
            runs a member of another database.
    """
    _refuse_unsafe_removal(params, topology)
    changes = []
    for name in params.managers():
        # Promote before demoting, so that the swarm never has fewer managers than it should.
        if surplus_managers(params, topology) and (node := topology.swarm.get(name)) and node.role is Role.WORKER:
            changes.append(Change(name, Action.PROMOTE))
    changes += [
        Change(name, Action.REMOVE_MEMBER, service=service_name(params, name))
        for name in surplus_members(params, topology)
    ]
    to_demote = surplus_managers(params, topology)
    for name in dict.fromkeys([*to_demote, *topology.leaving]):
        role = topology.swarm[name].labels.get("consul", "") if name in topology.swarm else ""
        if role or name in topology.peers:
            changes.append(Change(name, Action.LEAVE_CONSUL, role=role or "server"))
    changes += plan_revocations(topology.with_token)
    changes += [Change(name, Action.DEMOTE) for name in to_demote]
    for name in topology.leaving:
        if (node := topology.swarm.get(name)) is not None:
            if name not in topology.missing_machines:
                changes.append(Change(name, Action.LEAVE_SWARM))
            changes.append(Change(name, Action.FORGET, node_id=node.id, role=Role.WORKER.value))
    if topology.secrets:
        changes.append(Change("cluster", Action.REMOVE_SECRETS, names=topology.secrets))
    changes += [Change(name, Action.REMOVE, name=thing, word=Word.CANCEL) for name, thing in topology.resources]
    changes += [Change(name, Action.UNLIST) for name in topology.leaving]
    return changes


def _refuse_unsafe_removal(params: Params, topology: Topology) -> None:
    for name, stacks in topology.other_databases.items():
        raise WorldError(
            f"{name} also runs a member of {', '.join(stacks)}",
            where=name,
            wanted="no member of another database on a node that is being removed",
            seen=", ".join(f"{stack}_{name}" for stack in stacks),
            next=f"remove {name} from galera_nodes in that database's parameter file, then: swarmbook scale OTHER_FILE",
        )
    remaining = {name: topology.members[name] for name in params.members() if name in topology.members}
    not_synced = [name for name, member in remaining.items() if member is None or not member.synced]
    if surplus_members(params, topology) and (not_synced or not remaining):
        raise WorldError(
            "a member cannot be removed until all remaining members are Synced"
            if remaining
            else "no member would be left",
            where=", ".join(surplus_members(params, topology)),
            wanted="all remaining members Synced and Primary"
            if remaining
            else "at least one remaining member that is Synced",
            seen="; ".join(
                f"{name}: {member.state if member else 'its machine is gone'}" for name, member in remaining.items()
            )
            or "none",
            next="swarmbook status PARAMS; once they are Synced: swarmbook scale PARAMS",
            code=Code.MEMBERS_NOT_SYNCED,
        )
    ready_managers = [
        name for name in params.managers() if (node := topology.swarm.get(name)) is not None and node.state == "ready"
    ]
    if surplus_managers(params, topology) and not ready_managers:
        raise WorldError(
            join_with_verb(surplus_managers(params, topology), "is the last manager", "are the last managers"),
            where="swarm",
            wanted=f"one of {', '.join(params.managers())} already in the swarm",
            next=(
                f"add {', '.join(surplus_managers(params, topology))} to `nodes` again, then: swarmbook run PARAMS; "
                "remove the old managers in a second step"
            ),
        )


def topology_checks(params: Params, topology: Topology) -> list[Check]:
    """Check that the cluster has no nodes, managers or members beyond those in the parameters."""
    allowed = {*params.nodes, *params.without}
    extra = [name for name in topology.swarm if name not in allowed]
    servers = {*params.managers(), *params.without}
    return [
        equal("cluster", "machines not listed in the parameters", "none", ", ".join(topology.leaving) or "none"),
        equal("cluster", "swarm nodes not listed in the parameters", "none", ", ".join(extra) or "none"),
        equal(
            "cluster",
            "managers that should be workers",
            "none",
            ", ".join(surplus_managers(params, topology)) or "none",
        ),
        equal(
            "cluster",
            "members not listed in the parameters",
            "none",
            ", ".join(surplus_members(params, topology)) or "none",
        ),
        equal(
            "cluster",
            "Consul servers on nodes that are not managers",
            "none",
            ", ".join(sorted(topology.peers - servers)) or "none",
        ),
    ]
