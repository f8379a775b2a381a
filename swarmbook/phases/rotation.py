"""Phase 29: replace secrets and CAs. Later notebooks deploy them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from weakref import WeakKeyDictionary

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.galera.declared import users_of
from swarmbook.components.galera.members import watch_stack
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.autolock import rotate_unlock_key
from swarmbook.components.swarm.state import NEW_JOIN_TOKENS
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.phases import ROTATIONS
from swarmbook.params.accounts import password_name
from swarmbook.ssh.commands import sh
from swarmbook.state.pki import CertificateAuthority, Purpose, Stage

__all__ = ["begin", "two_stages"]

_PASSWORD_OF = "password of "  # noqa: S105 - the start of a name
#: What has been replaced through a book: when the step looks again, it does not replace it again.
_DONE: WeakKeyDictionary[Book, set[str]] = WeakKeyDictionary()


@dataclass(frozen=True)
class PendingRotation:
    """One thing that is to be replaced.

    Args:
        name: One of :data:`swarmbook.model.phases.ROTATIONS`, or ``password of USER`` for one of ``mariadb_users``.
        ends: It was replaced before, and what it replaced still lets in beside it: that ends now.
    """

    name: str
    ends: bool = False


class BeginRotation(Step[frozenset[str], Sequence[PendingRotation]]):
    """Make new secrets and authorities; the notebooks behind bring them to the nodes.

    Raises:
        UsageError: A secret that was named is not ours to replace, or cannot be now. Of ``all`` it is passed over.
        OutOfOrder: There is no authority yet.
    """

    name = "rotation"

    def observe(self, book: Book) -> frozenset[str]:
        require_swarm(book)
        return frozenset(_DONE.get(book, ()))

    def want(self, book: Book, seen: frozenset[str]) -> Sequence[PendingRotation]:
        return [PendingRotation(name, name not in seen and _MAKES[_kind(name)](book, name)) for name in _chosen(book)]

    def plan(self, wanted: Sequence[PendingRotation], seen: frozenset[str]) -> list[Change]:
        return [
            Change("cluster", Action.END_OVERLAP if due.ends else Action.ROTATE, (due.name,))
            for due in wanted
            if due.name not in seen
        ]

    def apply(self, book: Book, wanted: Sequence[PendingRotation], seen: frozenset[str], changes: list[Change]) -> None:
        with Todo(changes) as todo:
            names = [c.things[0] for c in todo.take(Action.ROTATE)]
            ended = [c.things[0] for c in todo.take(Action.END_OVERLAP)]
        manager = book.fleet[require_swarm(book)]
        if "join-tokens" in names:
            manager.run(NEW_JOIN_TOKENS)
        if "unlock-key" in names:
            rotate_unlock_key(book, manager.name)
        if "swarm" in names:  # with an overlap, which ends by itself when every node has a new certificate
            manager.run(sh("docker swarm ca --rotate --quiet >/dev/null"), timeout_s=book.params.wait_timeout)
        # What is made aside removes nothing here.
        for purpose in Purpose:
            if purpose.value in (*names, *ended):
                book.authority(purpose).tidy()
        for name in ended:
            if _kind(name) == "password":
                book.cluster.forget_earlier(_password_of(book, name))
        _DONE.setdefault(book, set()).update(names, ended)

    def verify(self, wanted: Sequence[PendingRotation], seen: frozenset[str]) -> list[Check]:
        return [
            equal("cluster", due.name, "replaced", "replaced" if due.name in seen else "as before") for due in wanted
        ]


begin = BeginRotation()


def two_stages(book: Book) -> list[str]:
    """List what lets the earlier one in as well, until it is rotated once more; and what to do before that.

    Args:
        book: The open book.
    """
    said = []
    if CertificateAuthority.there(folder := book.cluster.pki_folder / Purpose.DATABASE.value):
        authority = CertificateAuthority(folder, "")
        if authority.stage is Stage.INTRODUCED:
            said.append(f"database: give the database clients the CA bundle in {authority.file}")
    for user in users_of(book.params):
        name = password_name(book.params, user)
        if book.cluster.earlier(name):
            what = "password" if user == book.params.mariadb_user else f"password --user {user}"
            said.append(f"{what}: give the application the new password in {book.cluster.secrets_folder / name}")
    return said


def _chosen(book: Book) -> Sequence[str]:
    """List what is to be replaced: what was named, or all that can be."""
    params = book.params

    def passwords(users: Iterable[str]) -> list[str]:
        return ["password" if user == params.mariadb_user else _PASSWORD_OF + user for user in users]

    if "all" in params.rotate:
        return [name for name in dict.fromkeys([*ROTATIONS, *passwords(users_of(params))]) if not _why_not(book, name)]
    chosen: list[str] = []
    for name in ROTATIONS:
        if name in params.rotate:
            chosen += passwords(dict.fromkeys(params.rotate_users)) or [name] if name == "password" else [name]
    for name in chosen:
        if why := _why_not(book, name):
            raise UsageError(
                f"{name} cannot be rotated: {why}",
                where=f"cluster {book.cluster.name}",
                next=_INSTEAD[name if name in _INSTEAD else _PASSWORD_OF],
            )
    return chosen


def _why_not(book: Book, name: str) -> str:
    """Say why something cannot be replaced here; nothing where it can."""
    params = book.params
    if name == "password" and not params.mariadb_user:
        return "mariadb_user is not set"
    if name == "watch-password" and not params.with_watch:
        return "with_watch is off"
    if name == "unlock-key" and not params.swarm_autolock:
        return "swarm_autolock is off"
    yours = {"password": params.mariadb_password, "gossip-key": params.consul_gossip_key}.get(name, "generate")
    if name.startswith(_PASSWORD_OF):
        if (user := name.removeprefix(_PASSWORD_OF)) not in users_of(params):
            return f"{user} is not in mariadb_users"
        yours = users_of(params)[user]
    if yours != "generate":
        return f"you supply its value ({yours})"
    if name == "gossip-key" and params.without:
        return f"Consul must rotate the key on all agents at once, but these nodes are skipped: {', '.join(params.without)}"
    return ""


_INSTEAD = {
    _PASSWORD_OF: (
        "name a user in mariadb_users, or put a new password in the variable or file that the user's entry names; "
        "then: swarmbook run PARAMS"
    ),
    "password": (
        "set mariadb_user if it is empty, or put a new password in the variable or file that mariadb_password names; "
        "then: swarmbook run PARAMS"
    ),
    "watch-password": "set with_watch: true, then: swarmbook run PARAMS",
    "unlock-key": "set swarm_autolock: true, then: swarmbook run PARAMS",
    "gossip-key": (
        "put a new key in the variable or file that consul_gossip_key names, or wait until all nodes are available; "
        "then: swarmbook run PARAMS"
    ),
}


# -- each of them: made in the cluster's folder, or aside; tells whether an overlap ends ------------------------------


def _authority(book: Book, name: str) -> bool:
    purpose = Purpose(name)
    if not CertificateAuthority.there(book.cluster.pki_folder / name):
        raise OutOfOrder(
            f"the {name} CA does not exist yet, so it cannot be rotated",
            where=str(book.cluster.pki_folder),
            next="swarmbook run PARAMS",
            code=Code.CLUSTER_NOT_THERE,
        )
    authority = book.authority(purpose)
    if purpose is Purpose.DATABASE and authority.stage is Stage.INTRODUCED:
        return authority.advance()
    # The engines are reached through SSH, and no one but the operator has to be let in meanwhile.
    authority.replace(overlap=purpose is not Purpose.ENGINE)
    return False


def _gossip_key(book: Book, name: str) -> bool:
    book.cluster.replace_secret("consul-gossip-key", secrets.gossip_key)
    return False


def _tokens(book: Book, name: str) -> bool:
    kept = [f"consul-agent-{node}-token" for node in book.params.nodes]
    kept += ["consul-dns-token", f"{book.params.mariadb_cluster_name}-consul-token"]
    if book.params.with_watch:  # else 24 is not run behind it
        kept += [f"{watch_stack(book.params)}-{what}-token" for what in ("reads", "registers")]
    if book.params.consul_management_token == "generate":  # noqa: S105 - the reference, not a token
        kept.append("consul-management-token")
    for each in kept:
        book.cluster.replace_secret(each, secrets.token)
    return False


def _password(book: Book, name: str) -> bool:
    kept = _password_of(book, name)
    if book.cluster.earlier(kept):
        book.cluster.forget_earlier(kept)
        return True
    book.cluster.replace_secret(kept, secrets.password, keep=True)
    return False


def _watch_password(book: Book, name: str) -> bool:
    # The exporters' own: they are given it by 24 a moment after the server, and what they miss meanwhile is one look.
    book.cluster.replace_secret(f"{watch_stack(book.params)}-password", secrets.password)
    return False


def _by_the_swarm(book: Book, name: str) -> bool:
    return False


_MAKES: Mapping[str, Callable[[Book, str], bool]] = {
    **{purpose.value: _authority for purpose in Purpose},
    "gossip-key": _gossip_key,
    "consul-tokens": _tokens,
    "password": _password,
    "watch-password": _watch_password,
    "join-tokens": _by_the_swarm,
    "unlock-key": _by_the_swarm,
    "swarm": _by_the_swarm,
}


def _kind(name: str) -> str:
    return "password" if name.startswith(_PASSWORD_OF) else name


def _password_of(book: Book, name: str) -> str:
    return password_name(book.params, name.partition(_PASSWORD_OF)[2] or book.params.mariadb_user)
