"""Generate new secrets and CAs in the cluster's folder, and replace the swarm's own."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from weakref import WeakKeyDictionary

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.members import monitoring_stack
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.autolock import rotate_unlock_key
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE
from swarmbook.components.swarm.state import NEW_JOIN_TOKENS, is_excluded, is_not_ready, list_nodes
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, equal
from swarmbook.model.phases import PhaseId
from swarmbook.params.accounts import password_name
from swarmbook.phases.rotation.lost_directory import DeployedSecrets, has_taken_over, read_deployed_secrets, take_over
from swarmbook.phases.rotation.selection import (
    NEED_ALL_NODES,
    credential_kind,
    rotate_arguments,
    selected_credentials,
    user_of,
)
from swarmbook.phases.rotation.shared_cas import require_only_database, require_unshared_cas
from swarmbook.phases.rotation.stages import between_stages, find_advanced, find_undeployed, old_password
from swarmbook.ssh.commands import sh
from swarmbook.state.pki import CertificateAuthority, Purpose, RotationStage

#: Maps each open Book to the credentials that it has rotated. `observe` reads this mapping after `apply`, so that those
#: credentials are not planned again.
_ROTATED: WeakKeyDictionary[Book, set[str]] = WeakKeyDictionary()


@dataclass(frozen=True)
class RotationState:
    """The state of the selected credentials.

    Args:
        rotated: Those that this book has rotated.
        held: Those whose current stage an earlier run has begun and not finished. They must not begin their next stage.
        deployed: The certificates in use, if this folder is to replace a lost one.
    """

    rotated: frozenset[str] = frozenset()
    held: frozenset[str] = frozenset()
    deployed: DeployedSecrets | None = None


@dataclass(frozen=True)
class PendingRotation:
    """A credential to rotate.

    Args:
        name: One of :data:`swarmbook.model.phases.ROTATIONS`, or ``password of USER`` for one of ``mariadb_users``.
        revokes_old: The credential was already rotated, and this second stage revokes the old value.
        locks_out: The old password is lost, so it cannot stay valid beside the new one.
    """

    name: str
    revokes_old: bool = False
    locks_out: bool = False


class BeginRotation(Step[RotationState, Sequence[PendingRotation]]):
    """Generate new secrets and CAs. Later notebooks deploy them to the nodes.

    Raises:
        UsageError: A named secret is supplied by the user, or cannot be rotated now. ``all`` skips such secrets.
        OutOfOrder: The CA does not exist yet.
    """

    name = "rotation"
    _installs_secrets = PhaseId.ROTATE

    def observe(self, book: Book) -> RotationState:
        params = book.params
        require_swarm(book)
        if rotated := frozenset(_ROTATED.get(book, ())):
            return RotationState(rotated)
        if not params.rotate_lost_directory:
            selected = selected_credentials(params)
            _require_active_nodes(book, selected)
            _require_autolock(book, selected)
            require_unshared_cas(book, selected)
            return RotationState(held=find_advanced(book) | find_undeployed(book, selected))
        if "all" not in params.rotate or params.without:
            raise UsageError(
                "a lost directory requires a rotation of all secrets, with all nodes",
                next="swarmbook rotate PARAMS all --lost-directory",
            )
        if has_taken_over(book):
            return RotationState(held=frozenset(between_stages(book)))
        require_only_database(book)
        return RotationState(deployed=read_deployed_secrets(book))

    def want(self, book: Book, seen: RotationState) -> Sequence[PendingRotation]:
        if seen.deployed:
            take_over(book, seen.deployed)
        selected = selected_credentials(book.params)
        if "all" in book.params.rotate and seen == RotationState():
            _require_one_stage(book, selected)
        return [_stage(book, name, seen) for name in selected]

    def plan(self, wanted: Sequence[PendingRotation], seen: RotationState) -> list[Change]:
        changes = []
        if seen.deployed:
            locked_out = [due.name for due in wanted if due.locks_out]
            changes.append(Change("cluster", Action.REPLACE_DIRECTORY, names=locked_out, word=Word.REPLACE))
        for due in wanted:
            if due.name in seen.rotated:
                continue
            if due.revokes_old:
                changes.append(Change("cluster", Action.END_OVERLAP, name=due.name))
                continue
            because = "an earlier run began this stage" if due.name in seen.held else ""
            changes.append(Change("cluster", Action.ROTATE, name=due.name, because=because))
        return changes

    def apply(self, book: Book, wanted: Sequence[PendingRotation], seen: RotationState, changes: list[Change]) -> None:
        # The changes to the cluster's folder have been saved before this method is called.
        with Todo(changes) as todo:
            todo.take(Action.REPLACE_DIRECTORY)
            names = [c.name for c in todo.take(Action.ROTATE)]
            ended = [c.name for c in todo.take(Action.END_OVERLAP)]
        manager = book.fleet[require_swarm(book)]
        if "join-tokens" in names:
            manager.run(NEW_JOIN_TOKENS)
        if "unlock-key" in names:
            rotate_unlock_key(book, manager.name)
        if "swarm" in names:  # Swarm keeps its old CA valid until every node has a new certificate.
            manager.run(sh("docker swarm ca --rotate --quiet >/dev/null"), timeout_s=book.params.wait_timeout)
        _ROTATED.setdefault(book, set()).update(names, ended)

    def verify(self, wanted: Sequence[PendingRotation], seen: RotationState) -> list[Check]:
        return [
            equal("cluster", due.name, "replaced", "replaced" if due.name in seen.rotated else "unchanged")
            for due in wanted
        ]

    def forecast(self, ahead: Forecast, seen: RotationState, changes: list[Change]) -> None:
        if seen.deployed:
            ahead.unplannable_reason = "the nodes do not accept this directory's certificates yet"


begin = BeginRotation()


def _require_active_nodes(book: Book, selected: Sequence[str]) -> None:
    """Refuse some rotations until a run has brought every node back.

    They would wait for that node, cost the quorum, or delete the only key that unlocks it.
    """
    names = [name for name in selected if name in (*NEED_ALL_NODES, "engine", "unlock-key")]
    if not names:
        return
    # Do not use the Docker API here, because an interrupted run may have replaced its CA.
    nodes = [node for node in list_nodes(book, require_swarm(book)) if not is_excluded(book.params, node)]
    if inactive := [node for node in nodes if is_not_ready(node) or node.availability != "active"]:
        raise OutOfOrder(
            f"{', '.join(names)} cannot be rotated until all nodes are active in the swarm; nothing was changed",
            where=", ".join(node.name for node in inactive),
            seen="; ".join(f"{node.name}: {node.state} {node.availability}" for node in inactive),
            next="swarmbook run PARAMS; then repeat this command",
        )


def _require_autolock(book: Book, selected: Sequence[str]) -> None:
    if "unlock-key" in selected and not book.fleet[require_swarm(book)].ask(LOCAL_SWARM_STATE).autolock:
        raise OutOfOrder(
            "unlock-key cannot be rotated, because swarm_autolock has not been applied yet; nothing was changed",
            where=f"cluster {book.cluster.name}",
            next="swarmbook run PARAMS; then repeat this command",
        )


def _require_one_stage(book: Book, selected: Sequence[str]) -> None:
    """Refuse a rotation of everything that would revoke the old value of another command's rotation."""
    two_stage = {name for name in selected if credential_kind(name) in ("password", "database")}
    begun = two_stage.intersection(between_stages(book))
    if begun and begun != two_stage:
        commands = [f"swarmbook rotate PARAMS {rotate_arguments(book.params, name)}" for name in sorted(begun)]
        raise UsageError(
            "rotating everything would revoke an old value that clients may still use; nothing was changed",
            where=", ".join(sorted(begun)),
            seen="an earlier rotation is between its two stages",
            next=f"give your clients the new value; then: {' && '.join(commands)}; then repeat this command",
            code=Code.OPERATION_UNFINISHED,
        )


def _stage(book: Book, name: str, seen: RotationState) -> PendingRotation:
    if name in seen.rotated or name in seen.held:
        return PendingRotation(name)
    kind = credential_kind(name)
    if seen.deployed and any(name == purpose.value for purpose in seen.deployed.cas):
        return PendingRotation(name)  # `take_over` has begun this rotation
    file = book.cluster.secrets_folder / password_name(book.params, user_of(book.params, name))
    locks_out = seen.deployed is not None and kind == "password" and not file.exists()
    return PendingRotation(name, revokes_old=_ROTATORS[kind](book, name), locks_out=locks_out)


# -- each function stages a new credential, and returns whether it ends an overlap instead ---


def _rotate_ca(book: Book, name: str) -> bool:
    purpose = Purpose(name)
    if not CertificateAuthority.exists(book.cluster.pki_folder / name):
        raise OutOfOrder(
            f"the {name} CA does not exist yet, so it cannot be rotated",
            where=str(book.cluster.pki_folder),
            next="swarmbook run PARAMS",
            code=Code.CLUSTER_NOT_THERE,
        )
    authority = book.authority(purpose)
    if purpose is Purpose.DATABASE and authority.stage is RotationStage.INTRODUCED:
        return authority.advance()
    # The engines need not trust the old and the new CA at the same time. They are reconfigured over SSH, and only
    # swarmbook connects to them.
    authority.replace(overlap=purpose is not Purpose.ENGINE)
    return False


def _rotate_gossip_key(book: Book, name: str) -> bool:
    book.cluster.replace_secret("consul-gossip-key", secrets.gossip_key)
    return False


def _rotate_tokens(book: Book, name: str) -> bool:
    names = [f"consul-agent-{node}-token" for node in book.params.nodes]
    names += ["consul-dns-token", f"{book.params.mariadb_cluster_name}-consul-token"]
    # Rotate the monitoring tokens only if monitoring is enabled. Otherwise notebook 24 would not run to deploy them.
    if book.params.with_watch:
        names += [f"{monitoring_stack(book.params)}-{what}-token" for what in ("reads", "registers")]
    if book.params.consul_management_token == "generate":  # noqa: S105 - the reference, not a token
        names.append("consul-management-token")
    for each in names:
        book.cluster.replace_secret(each, secrets.token)
    return False


def _rotate_password(book: Book, name: str) -> bool:
    secret_name = password_name(book.params, user_of(book.params, name))
    if old_password(book, secret_name):
        book.cluster.delete_previous_secret(secret_name)
        return True
    book.cluster.replace_secret(secret_name, secrets.password, keep=True)
    return False


def _rotate_monitoring_password(book: Book, name: str) -> bool:
    # Only the exporter uses this password. Notebook 24 updates the exporter right after the server, so at most one
    # scrape fails.
    book.cluster.replace_secret(f"{monitoring_stack(book.params)}-password", secrets.password)
    return False


def _rotate_backup_account(book: Book, name: str) -> bool:
    book.cluster.replace_secret(f"{backup_stack(book.params)}-account", secrets.password)
    return False


def _leave_to_swarm_phase(book: Book, name: str) -> bool:
    return False


_ROTATORS: Mapping[str, Callable[[Book, str], bool]] = {
    **{purpose.value: _rotate_ca for purpose in Purpose},
    "gossip-key": _rotate_gossip_key,
    "consul-tokens": _rotate_tokens,
    "password": _rotate_password,
    "watch-password": _rotate_monitoring_password,
    "backup-account": _rotate_backup_account,
    "join-tokens": _leave_to_swarm_phase,
    "unlock-key": _leave_to_swarm_phase,
    "swarm": _leave_to_swarm_phase,
}
