"""Plan the changes that make every member serve. This module does no I/O."""

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.components.ca_rotation import plan_ca_replacements
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import member_name
from swarmbook.components.galera.probe import Galera, Member, no_serving_member_error
from swarmbook.components.galera.stack import GaleraStack
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change
from swarmbook.params import Params

#: Seconds to wait for running members with data to form a primary component again, for example after a node returns.
RESUME_TIMEOUT_S = 60


def consul_token_name(cluster: str) -> str:
    """Return the name of the members' Consul token. ``cluster`` is the parameter ``mariadb_cluster_name``."""
    return f"service-{cluster}"


def retired_secrets(cluster: str) -> list[str]:
    """List the password secrets that earlier versions gave to the members. Passwords now stay with the operator."""
    return [f"{cluster}-root-password", f"{cluster}-password"]


def plan_galera(desired: GaleraStack, observed: Galera) -> list[Change]:
    """Plan the changes that bring the cluster to the desired state.

    Raises:
        WorldError: Members have data but none is serving, a port is in use, or a member is no longer listed.
    """
    params = desired.params
    members = observed.members
    if observed.unlisted_members:
        raise WorldError(
            f"{join_with_verb(observed.unlisted_members, 'still has a member, but is', 'still have members, but are')} no longer listed in "
            "galera_nodes",
            where=", ".join(observed.unlisted_members),
            wanted=f"members on {', '.join(members)}",
            next=f"add {', '.join(observed.unlisted_members)} to galera_nodes again; or, to remove the member: swarmbook scale PARAMS",
            code=Code.NODE_TAKEN_OUT,
        )
    for name, member in members.items():
        if member.port_taken:
            raise WorldError(
                f"port {params.mariadb_port} is in use on {name}",
                where=name,
                wanted="a free port for the member",
                seen=member.port_taken,
                next="choose another mariadb_port, or stop the process that listens on the port",
                code=Code.MEMBER_PORT_TAKEN,
            )
    _refuse_downgrade(params, members)
    changes = [
        Change(name, Action.IMAGES, names=["MariaDB's image"]) for name, member in members.items() if not member.image
    ]
    changes += stack.plan_secrets(desired.secrets, observed.secrets)
    changes += stack.plan_configs(desired.settings, observed.configs)
    if not observed.token:
        changes.append(Change("cluster", Action.TOKEN, name=consul_token_name(params.mariadb_cluster_name)))
    folder = data_folder(params)
    changes += [Change(name, Action.MAKE_FOLDER, path=folder) for name, member in members.items() if not member.folder]
    # Remove the markers that a failed bootstrap left. No member would accept them for a new bootstrap.
    serving = any(member.synced for member in members.values())
    changes += [
        Change(name, Action.WITHDRAW_MARK, path=folder)
        for name, member in members.items()
        if member.has_marker or (member.restored and serving)
    ]
    # Update the member lists before any join, so that the others wait for the new member after an outage.
    listed = tuple(sorted(member_name(params, name) for name in (*members, *observed.left_out)))
    changes += [
        Change(name, Action.LIST_MEMBERS, path=folder, names=listed)
        for name, member in members.items()
        if member.member_list != listed
    ]
    first = observed.bootstrap_node
    if not serving:
        startup = _plan_startup(first, members, folder)
        if observed.has_served and any(change.action is Action.BOOTSTRAP for change in startup):
            raise WorldError(
                f"the database {params.mariadb_cluster_name} has served before, but no member has any data now",
                where=", ".join(members),
                wanted=f"the members' data in {folder}",
                next="mount the members' disks, or restore a backup: swarmbook restore PARAMS. To start with an empty "
                f"database instead, delete positions.json in the folder clusters/{desired.cluster}",
                code=Code.NOBODY_SERVES,
            )
        # If the members resume after an outage, wait for every member that has data, including the bootstrap member.
        serving = any(change.action is Action.REUNITE for change in startup)
        changes += startup
    specs = {name: service["deploy"]["labels"][stack.SPEC_LABEL] for name, service in desired.services.items()}
    # A member outside the serving cluster may be unable to join with its old specification, as after a CA rotation, so
    # it is updated first. Update the writer last, so that it hands over only once, to an updated member.
    outside = observed.outside_cluster
    for name in sorted(members, key=lambda name: (name not in outside, _is_writer(members[name]))):
        member = members[name]
        is_outdated = member.spec != specs[name]
        has_exited = not member.running and bool(member.exited_containers)
        if not member.spec:
            if name != first or serving:
                changes.append(Change(name, Action.JOIN_CLUSTER))
            continue
        needs_update_to_start = is_outdated and (name in outside or has_exited)
        is_starting = not member.synced and not needs_update_to_start and (name != first or serving)
        if is_starting or name in observed.about_to_restart:
            changes.append(Change(name, Action.AWAIT_MEMBER))
        if is_outdated:
            notes = [observed.deferral, observed.refused_grants, observed.mixed_writes, observed.stopped_programs]
            refusals = "; ".join(filter(None, notes))
            changes.append(Change(name, Action.UPDATE_MEMBER, because=refusals))
    old = stack.replaced_secrets(observed.secrets, desired.secrets, retired_secrets(params.mariadb_cluster_name))
    # Keep the old secrets if a node is excluded from this run, because its service may still use them.
    if old and not observed.left_out:
        changes.append(Change("cluster", Action.REMOVE_SECRETS, names=old))
    return observed.replacement.plan() + changes + plan_ca_replacements(desired.rotating_cas)


def _is_writer(member: Member) -> bool:
    return member.wsrep is not None and member.wsrep.writer


def _refuse_downgrade(params: Params, members: Mapping[str, Member]) -> None:
    """Refuse a MariaDB series that is older than the members', because it could not read their data."""
    later = {
        name: member.wsrep.series
        for name, member in members.items()
        if member.wsrep and _series_sort_key(member.wsrep.series) > _series_sort_key(params.mariadb_version)
    }
    if later:
        raise UsageError(
            f"MariaDB {params.mariadb_version} cannot use data written by a later version; no member was changed",
            where=", ".join(later),
            wanted=f"mariadb_version: '{max(later.values(), key=_series_sort_key)}'",
            seen=f"mariadb_version: '{params.mariadb_version}'",
            next="restore the previous mariadb_version; to downgrade, export the data with mariadb-dump and import it into a new cluster",
            code=Code.NO_DOWNGRADE,
        )


def _series_sort_key(series: str) -> tuple[int, ...]:
    return tuple(int(part) for part in series.split(".") if part.isdecimal())


def _plan_startup(first: str, members: Mapping[str, Member], folder: str) -> list[Change]:
    """Plan how to start the cluster when no member is serving."""
    if not first:  # the bootstrap node is excluded from this run, and may have data
        raise no_serving_member_error(members)
    restored = [name for name, member in members.items() if member.restored and member.data]
    if restored:
        if len(restored) > 1 or any(member.data for name, member in members.items() if name not in restored):
            raise no_serving_member_error(members)
        return [Change(restored[0], Action.FOUND_RESTORED, snapshot=members[restored[0]].restored[:8])]
    first_member = members[first]
    others = {
        name: member for name, member in members.items() if name != first and (member.data or member.bootstrapped)
    }
    unfinished = first_member.marker_consumed and not first_member.bootstrapped
    if unfinished and first_member.running and not others:
        return [Change(first, Action.AWAIT_FIRST, because="its bootstrap is in progress")]
    if unfinished and not others:
        # An unfinished bootstrap has no user data, because the accounts stay locked until it completes. Move its
        # datadir aside anyway, instead of deleting it.
        return [Change(first, Action.SET_ASIDE, path=folder), Change(first, Action.BOOTSTRAP)]
    if first_member.bootstrapped and first_member.running and not others:
        return [Change(first, Action.AWAIT_FIRST)]
    if first_member.data or first_member.bootstrapped or others:
        with_data = [member for member in members.values() if member.data or member.bootstrapped]
        some_run = any(member.running for member in with_data)
        if len(with_data) > 1 and some_run and all(member.spec for member in with_data):
            # Only wait: the members resume automatically once all of them have reported their positions to each other.
            return [Change("cluster", Action.REUNITE, seconds=RESUME_TIMEOUT_S)]
        if len(members) == 1 and first_member.spec:
            # After a reboot, the swarm may be between two attempts to start the only member.
            return [Change("cluster", Action.REUNITE, seconds=RESUME_TIMEOUT_S)]
        raise no_serving_member_error(members)
    return [Change(first, Action.BOOTSTRAP)]
