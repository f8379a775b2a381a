"""Arrange changes as the rows of a table: the main changes first, and all routine changes in the last row."""

from collections.abc import Iterable, Mapping, Sequence

from swarmbook.base.text import format_count, format_hosts
from swarmbook.model.change import WAITS, Action
from swarmbook.model.results import RecordedChange

COLUMNS = ("hosts", "change")

#: The actions that are the purpose of their step, most significant first.
_MAIN_ACTIONS: Sequence[str] = (
    Action.RECOVER,
    Action.FOUND_RESTORED,
    Action.RESTORE_COPY,
    Action.CUT_OVER,
    Action.IMPORT_DUMP,
    Action.COPY_DATABASES,
    Action.REPLICATE,
    Action.ALTER,
    Action.FOLLOW,
    Action.BACKUP,
    Action.ROTATE,
    Action.REPLACE_AUTHORITY,
    Action.BOOTSTRAP,
    Action.JOIN_CLUSTER,
    Action.UPDATE_MEMBER,
    Action.REMOVE_MEMBER,
    Action.ELECT,
    Action.INIT_SWARM,
    Action.JOIN_SWARM,
    Action.CREATE_NETWORK,
    Action.DEPLOY,
    Action.CREATE,
    Action.ADOPT,
    Action.INSTALL_ENGINE,
)
#: The noun by which the last row counts each routine action.
_ROUTINE_NOUNS: Mapping[str, str] = {
    Action.SECRET: "swarm secret",
    Action.REMOVE_SECRETS: "cleanup",
    Action.CONFIG: "swarm config",
    Action.ISSUE: "certificate",
    Action.TOKEN: "Consul token",
    Action.LABEL: "node label",
    Action.IMAGES: "image transfer",
    Action.PUT_FILES: "file upload",
    Action.MAKE_FOLDER: "data folder",
    Action.PIN: "pinned host key",
    Action.INVENTORY: "inventory update",
    **dict.fromkeys(sorted(WAITS - {Action.AWAIT_PERSON}), "wait"),
}


def change_rows(changes: Iterable[RecordedChange]) -> list[tuple[str, str]]:
    """Return the hosts and the description of each row. The same change on several hosts is one row."""
    changes = list(changes)
    routine = folded_changes(changes)
    folded = set(routine)
    rows = listed_rows(sorted((change for change in changes if change not in folded), key=_rank))
    if routine:
        nouns = [_ROUTINE_NOUNS[change.action] for change in routine]
        counts = ", ".join(format_count(nouns.count(noun), noun) for noun in dict.fromkeys(nouns))
        rows.append((format_hosts(change.host for change in routine), f"routine: {counts}"))
    return rows


def folded_changes(changes: Iterable[RecordedChange]) -> list[RecordedChange]:
    """Return the changes that :func:`change_rows` only counts. A single routine row is not worth folding."""
    routine = [change for change in changes if change.action in _ROUTINE_NOUNS and not change.word]
    return routine if len({change.sentence for change in routine}) > 1 else []


def listed_rows(changes: Iterable[RecordedChange]) -> list[tuple[str, str]]:
    """Return one row for each different description, in the given order."""
    hosts: dict[str, list[str]] = {}
    for change in changes:
        hosts.setdefault(change.sentence, []).append(change.host)
    return [(format_hosts(names), description) for description, names in hosts.items()]


def _rank(change: RecordedChange) -> int:
    if change.word:  # it costs money or destroys data
        return -1
    if change.action in _MAIN_ACTIONS:
        return _MAIN_ACTIONS.index(change.action)
    if change.action in _ROUTINE_NOUNS:
        return len(_MAIN_ACTIONS) + 1
    return len(_MAIN_ACTIONS)
