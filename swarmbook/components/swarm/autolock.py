"""Manage swarm autolock, which encrypts a manager's Raft keys.

The unlock key is stored in the cluster's folder. It is required whenever a manager's engine starts.
"""

from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.docker.unlock import parse_unlock_key, set_autolock, unlock, unlock_key
from swarmbook.model.health import SwarmState
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe

#: The key's name among the cluster's secrets.
UNLOCK_KEY_NAME = "swarm-unlock-key"
#: Probes the swarm's unlock key. The result is None if the manager is locked, or cannot reach the leader.
_UNLOCK_KEY = Probe(
    sh("docker swarm unlock-key --quiet 2>/dev/null | as key"),
    lambda facts: parse_unlock_key(facts["key"][0]) if any(facts["key"]) else None,
)


def is_unlock_key_saved(book: Book, manager: str) -> bool:
    """Tell whether the cluster's folder holds the swarm's current unlock key.

    The stored key can be outdated after an interrupted or manual rotation. ``manager`` must be an unlocked manager of a
    swarm with autolock.
    """
    return _key_file_exists(book) and book.cluster.secret(UNLOCK_KEY_NAME) == unlock_key(book.engine(manager))


def _key_file_exists(book: Book) -> bool:
    return (book.cluster.secrets_folder / UNLOCK_KEY_NAME).exists()


def configure_autolock(book: Book, manager: str, on: bool) -> None:
    """Turn autolock on or off, and store or delete the unlock key."""
    engine = book.engine(manager)
    set_autolock(engine, on)
    if on:
        key = unlock_key(engine)
        book.cluster.replace_secret(UNLOCK_KEY_NAME, key.reveal)
    else:
        (book.cluster.secrets_folder / UNLOCK_KEY_NAME).unlink(missing_ok=True)
        book.cluster.delete_previous_secret(UNLOCK_KEY_NAME)


def rotate_unlock_key(book: Book, manager: str) -> None:
    """Rotate the unlock key over SSH, because the same rotation may have replaced the CA of the Docker API."""
    _save_unlock_key(book, manager)
    _keep_keys_for_skipped_managers(book)
    book.fleet[manager].run(sh("docker swarm unlock-key --rotate --quiet >/dev/null"))
    _save_unlock_key(book, manager)


def _keep_keys_for_skipped_managers(book: Book) -> None:
    """Keep every key while nodes are skipped, because a manager that is off needs the key that it last received."""
    kept = _kept_key_files(book)
    if book.params.without:
        key = book.cluster.secret(UNLOCK_KEY_NAME)
        book.cluster.replace_secret(f"{UNLOCK_KEY_NAME}-{len(kept) + 1}", key.reveal)
        return
    for file in kept:
        file.unlink()


def _kept_key_files(book: Book) -> list[Path]:
    return sorted(book.cluster.secrets_folder.glob(f"{UNLOCK_KEY_NAME}-[0-9]*"))


def refresh_unlock_key(book: Book, name: str) -> None:
    """Save the swarm's unlock key before a manager's engine stops. An interrupted rotation may not have saved it."""
    if _key_file_exists(book) and name in book.params.managers():
        _save_unlock_key(book, name)


def _save_unlock_key(book: Book, manager: str) -> None:
    """Save a changed key. The previous key is kept for managers that have not received the new key yet."""
    key = book.fleet[manager].ask(_UNLOCK_KEY, quiet=True)
    if key is not None and not (_key_file_exists(book) and book.cluster.secret(UNLOCK_KEY_NAME) == key):
        book.cluster.replace_secret(UNLOCK_KEY_NAME, key.reveal, keep=True)


def require_listed_manager(params: Params, name: str) -> None:
    """Refuse the unlock key to a node that the parameters do not list as a manager.

    Otherwise a compromised worker could obtain the key by claiming to be locked.

    Raises:
        WorldError: The node is a worker.
    """
    if name not in params.managers():
        raise WorldError(
            f"{name} requested the swarm's unlock key, but the parameters define it as a worker; the key was not sent",
            where=name,
            wanted=f"a manager: {', '.join(params.managers())}",
            seen="a worker whose Docker Engine reports that it is locked",
            next=(
                "if you changed nodes or swarm_managers, revert the change and run again before you scale; "
                f"otherwise treat {name} as compromised and continue without it: swarmbook run PARAMS --without {name}"
            ),
        )


def unlock_manager(book: Book, name: str) -> None:
    """Unlock a manager if its engine is locked.

    Raises:
        WorldError: No stored key unlocks the manager, or the parameters define the node as a worker.
    """
    engine = book.engine(name)
    if engine.info().swarm is not SwarmState.LOCKED:
        return
    require_listed_manager(book.params, name)
    stored_keys = (
        [book.cluster.secret(UNLOCK_KEY_NAME), *book.cluster.previous_secret(UNLOCK_KEY_NAME)]
        if _key_file_exists(book)
        else []
    )
    stored_keys += [book.cluster.secret(file.name) for file in _kept_key_files(book)]
    for key in stored_keys:
        try:
            unlock(engine, key)
        except WorldError as error:
            reason = error.seen
        else:
            return
    file = book.cluster.folder / "secrets" / UNLOCK_KEY_NAME
    raise WorldError(
        f"{name} is locked, and no stored unlock key works",
        where=name,
        wanted=f"the swarm's unlock key in {file}",
        seen=reason if stored_keys else "no such file",
        next=f"run docker swarm unlock-key on an unlocked manager and save the key in {shell_quoted(file)}, then: swarmbook run PARAMS --from 03",
        code=Code.SWARM_LOCKED,
    )
