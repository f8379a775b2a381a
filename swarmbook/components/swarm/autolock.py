"""Manage swarm autolock, which encrypts a manager's Raft keys.

The key is in the cluster's folder. The swarm asks for it whenever a manager's engine starts.
"""

from __future__ import annotations

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import typed
from swarmbook.book.book import Book
from swarmbook.docker.unlock import replace_unlock_key, set_autolock, unlock, unlock_key
from swarmbook.model.health import SwarmState
from swarmbook.params import Params

#: What the key is called among the cluster's secrets.
KEY = "swarm-unlock-key"


def key_is_kept(book: Book, manager: str) -> bool:
    """Tell whether the cluster's folder holds the swarm's current unlock key.

    The stored key can be outdated after an interrupted or manual rotation.

    Args:
        book: The open book.
        manager: A manager that is not locked, of a swarm with autolock.
    """
    return _is_there(book) and book.cluster.secret(KEY) == unlock_key(book.engine(manager))


def _is_there(book: Book) -> bool:
    return (book.cluster.secrets_folder / KEY).exists()


def lock(book: Book, manager: str, on: bool) -> None:
    """Switch autolock, and keep the key.

    Args:
        book: The open book.
        manager: A manager that takes commands.
        on: Whether managers are locked when their engine starts.
    """
    engine = book.engine(manager)
    set_autolock(engine, on)
    if on:
        key = unlock_key(engine)
        book.cluster.replace_secret(KEY, key.reveal)
    else:
        (book.cluster.secrets_folder / KEY).unlink(missing_ok=True)
        book.cluster.forget_earlier(KEY)


def keep_new_key(book: Book, manager: str) -> None:
    """Have the swarm make another key, and keep the earlier one for a manager that has not taken the new one over.

    Args:
        book: The open book.
        manager: A manager that takes commands.
    """
    engine = book.engine(manager)
    replace_unlock_key(engine)
    key = unlock_key(engine)
    book.cluster.replace_secret(KEY, key.reveal, keep=True)


def refuse_key_to_worker(params: Params, name: str) -> None:
    """Refuse the unlock key to a node that the parameters do not list as a manager.

    Otherwise a compromised worker could obtain the key by claiming to be locked.

    Args:
        params: The parameters.
        name: A node whose engine says that it is locked.

    Raises:
        WorldError: It is a worker.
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
    """Unlock a manager whose engine asks for the key; nothing where it does not.

    Args:
        book: The open book.
        name: The node.

    Raises:
        WorldError: The cluster's folder has no key, or not the one that opens it; or the node is a worker by the
            parameters.
    """
    engine = book.engine(name)
    if engine.about().swarm is not SwarmState.LOCKED:
        return
    refuse_key_to_worker(book.params, name)
    kept = [book.cluster.secret(KEY), *book.cluster.earlier(KEY)] if _is_there(book) else []
    for key in kept:
        try:
            unlock(engine, key)
        except WorldError as error:
            seen = error.seen
        else:
            return
    file = book.cluster.folder / "secrets" / KEY
    raise WorldError(
        f"{name} is locked, and no stored unlock key works",
        where=name,
        wanted=f"the swarm's unlock key in {file}",
        seen=seen if kept else "no such file",
        next=f"run docker swarm unlock-key on an unlocked manager and save the key in {typed(file)}, then: swarmbook run PARAMS --from 03",
        code=Code.SWARM_LOCKED,
    )
