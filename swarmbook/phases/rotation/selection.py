"""Choose the credentials that a rotation replaces. This module does no I/O."""

from collections.abc import Iterable, Sequence

from swarmbook.base.errors import UsageError
from swarmbook.model.phases import ROTATIONS
from swarmbook.params import Params
from swarmbook.params.accounts import users_of

_USER_PASSWORD_PREFIX = "password of "  # noqa: S105 - the start of a name
#: Swarm waits for every node's new certificate, and Consul for every agent's answer.
NEED_ALL_NODES = ("swarm", "gossip-key")


def credential_kind(name: str) -> str:
    """Return a credential's entry in :data:`swarmbook.model.phases.ROTATIONS`."""
    return "password" if name.startswith(_USER_PASSWORD_PREFIX) else name


def user_of(params: Params, name: str) -> str:
    """Return the user of a credential of the kind ``password``."""
    return name.partition(_USER_PASSWORD_PREFIX)[2] or params.mariadb_user


def password_credential(params: Params, user: str) -> str:
    """Return the name of a user's password among the credentials."""
    return "password" if user == params.mariadb_user else _USER_PASSWORD_PREFIX + user


def postponed_rotations(params: Params) -> list[str]:
    """List the requested credentials that cannot be rotated completely while nodes are skipped."""
    if not params.without:
        return []
    # A skipped node's own token stays valid, because its agent cannot receive a new one.
    selected = selected_credentials(params.model_copy(update={"without": []}))
    return [name for name in selected if name == "consul-tokens" or _reason_not_rotatable(params, name)]


def selected_credentials(params: Params) -> Sequence[str]:
    """List the credentials to rotate: those that are named, or all that can be rotated."""

    def passwords(users: Iterable[str]) -> list[str]:
        return [password_credential(params, user) for user in users]

    if "all" in params.rotate:
        return [
            name
            for name in dict.fromkeys([*ROTATIONS, *passwords(users_of(params))])
            if not _reason_not_rotatable(params, name)
        ]
    chosen: list[str] = []
    for name in ROTATIONS:
        if name in params.rotate:
            chosen += passwords(dict.fromkeys(params.rotate_users)) or [name] if name == "password" else [name]
    for name in chosen:
        if why := _reason_not_rotatable(params, name):
            raise UsageError(
                f"{name} cannot be rotated: {why}",
                where=f"cluster {params.cluster}",
                next=_ADVICE_IF_NOT_ROTATABLE[name if name in _ADVICE_IF_NOT_ROTATABLE else _USER_PASSWORD_PREFIX],
            )
    return chosen


def _reason_not_rotatable(params: Params, name: str) -> str:
    if name == "password" and not params.mariadb_user:
        return "mariadb_user is not set"
    if name == "watch-password" and not params.with_watch:
        return "with_watch is off"
    if name == "backup-account" and not params.schedules_backups():
        return "with_backups is off"
    if name == "unlock-key" and not params.swarm_autolock:
        return "swarm_autolock is off"
    reference = {"password": params.mariadb_password, "gossip-key": params.consul_gossip_key}.get(name, "generate")
    if name.startswith(_USER_PASSWORD_PREFIX):
        if (user := name.removeprefix(_USER_PASSWORD_PREFIX)) not in users_of(params):
            return f"{user} is not in mariadb_users"
        reference = users_of(params)[user]
    if reference != "generate":
        return f"you supply its value ({reference})"
    if name in NEED_ALL_NODES and params.without:
        return f"all nodes must take part, but these are skipped: {', '.join(params.without)}"
    if name == "engine" and _restart_costs_quorum(params):
        return f"restarting Docker on another node could cost the quorum while these are skipped: {', '.join(params.without)}"
    return ""


def _restart_costs_quorum(params: Params) -> bool:
    """Tell whether the managers or the members could lose their majority if one more node stops."""
    skipped = len(params.without)
    managers = len(params.managers())
    members = len(params.members())
    # The parameters no longer show the skipped nodes' roles. Assume the worst that gives an odd number of managers.
    skipped_managers = skipped if (managers + skipped) % 2 else skipped - 1
    return skipped > 0 and (_is_at_limit(managers, skipped_managers) or _is_at_limit(members, skipped))


def _is_at_limit(running: int, skipped: int) -> bool:
    return skipped > 0 and running - 1 <= skipped + 1


_ADVICE_IF_NOT_ROTATABLE = {
    _USER_PASSWORD_PREFIX: (
        "name a user in mariadb_users, or put a new password in the variable or file that the user's entry names; "
        "then: swarmbook run PARAMS"
    ),
    "password": (
        "set mariadb_user if it is empty, or put a new password in the variable or file that mariadb_password names; "
        "then: swarmbook run PARAMS"
    ),
    "watch-password": "set with_watch: true, then: swarmbook run PARAMS",
    "backup-account": "remove with_backups: false, then: swarmbook run PARAMS",
    "unlock-key": "set swarm_autolock: true, then: swarmbook run PARAMS",
    "engine": "wait until all nodes are available, then: swarmbook rotate PARAMS engine",
    "swarm": "wait until all nodes are available, then: swarmbook rotate PARAMS swarm",
    "gossip-key": (
        "wait until all nodes are available, and repeat the command; or put a new key in the variable or file that "
        "consul_gossip_key names, then: swarmbook run PARAMS"
    ),
}


def rotate_arguments(params: Params, name: str) -> str:
    """Return the arguments of `swarmbook rotate` that select one credential."""
    if name == credential_kind(name):
        return name
    return f"password --user {user_of(params, name)}"
