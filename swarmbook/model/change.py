"""A change that a step is about to make."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum

from swarmbook.base.secrets import mask

__all__ = ["NEW_NODE", "WAITS", "Action", "Change", "Todo", "Word", "by_host", "refuse_unknown", "typed"]


class Word(str, Enum):
    """The word that an operator types to confirm a change that costs money or destroys data."""

    ORDER = "ORDER"
    DESTROY = "DESTROY"
    CANCEL = "CANCEL"
    RESTORE = "RESTORE"
    PROMOTE = "PROMOTE"
    LOSE = "LOSE"  # followed by the amount; see :func:`typed`


class Action(str, Enum):
    """Every kind of change that a step can make. Each comment describes the contents of ``Change.things``.

    The values are stored in plan files and the ledger. Adding a value is compatible, but renaming a value requires a
    new plan ``FORMAT``.
    """

    # A user's own step
    CUSTOM = "custom"  # the description
    # 01: the key, the machines, the inventory
    TAKE_KEY = "take-key"  # the key's file
    GENERATE_KEY = "generate-key"
    START_ENGINE_HERE = "start-engine-here"
    CREATE = "create"  # price, if any
    ADOPT = "adopt"
    ORDER = "order"  # specification, price
    AWAIT_MACHINE = "await-machine"
    START_MACHINE = "start-machine"
    PUT_KEY = "put-key"
    SECURITY_GROUP = "security-group"  # the address ranges that may use SSH
    JOIN_SECURITY_GROUP = "join-security-group"
    TAG = "tag"  # tags
    INVENTORY = "inventory"
    PIN = "pin"
    REMOVE = "remove"  # one of the provider's resources, or the cluster's folder
    # 02: packages and the second disk
    UPDATE = "update"
    INSTALL = "install"  # packages
    WIPE_DISK = "wipe-disk"  # device, then its contents
    LAY_OUT = "lay-out"  # device, layout, then the layers to create; only the device if the kernel is unknown
    MOUNT = "mount"  # device, mount point
    REMOUNT = "remount"  # device, options
    FSTAB = "fstab"  # device, options
    GUARD = "guard"  # device
    # 03: firewalls, engines, the swarm, images
    WALL = "wall"  # "PORT/PROTOCOL for SOURCES" for each of the cluster's ports
    REMOVE_WALL = "remove-wall"  # the table, paths
    OPEN_PORTS = "open-ports"  # rules for the host's own firewall
    CLOSE_PORTS = "close-ports"  # rules that were added to the host's own firewall
    ISSUE = "issue"  # name of a certificate that is kept on this computer
    INSTALL_ENGINE = "install-engine"  # package source: system or docker
    CERTIFICATE = "certificate"  # the certificate's subject names
    REPLACE_AUTHORITY = "replace-authority"  # the CA's purpose
    RENEW_IN_PLACE = "renew-in-place"  # the certificate's owner
    SETTINGS = "settings"  # the file
    LISTEN = "listen"  # kind of address, port
    ENABLE = "enable"
    START = "start"
    RESTART = "restart"
    INIT_SWARM = "init-swarm"
    JOIN_SWARM = "join-swarm"  # role
    PROMOTE = "promote"
    AUTOLOCK = "autolock"  # on or off
    HEARTBEAT = "heartbeat"  # the period, in seconds
    UNLOCK = "unlock"
    RECORD_SWARM = "record-swarm"
    LABEL = "label"  # KEY=VALUE
    AWAIT_NODE = "await-node"
    LEAVE_OUT = "leave-out"  # swarm node id
    TAKE_BACK = "take-back"  # swarm node id
    FORGET = "forget"  # swarm node id, role
    IMAGES = "images"  # tags, or a description of the image
    # 04: Consul
    SECRET = "secret"  # noqa: S105  # name without the content hash
    REMOVE_SECRETS = "remove-secrets"  # full names
    PUT_FILES = "put-files"  # paths
    RESTART_AGENT = "restart-agent"  # service
    AWAIT_AGENT = "await-agent"  # service
    DEPLOY = "deploy"  # service
    TOKEN = "token"  # noqa: S105  # token name
    REMOVE_TOKEN = "remove-token"  # noqa: S105  # token name
    GOSSIP_KEY = "gossip-key"
    # 06: the overlay network
    CREATE_NETWORK = "create-network"  # name, subnet, MTU, and "encrypted" if it is encrypted
    # 07: Galera
    CONFIG = "config"  # name
    MAKE_FOLDER = "make-folder"  # path or volume
    SET_ASIDE = "set-aside"  # path
    WITHDRAW_MARK = "withdraw-mark"  # path of the data folder
    ALONE = "alone"  # only in records of release 0.1.0: path of the data folder, "yes" or "no"
    LIST_MEMBERS = "list-members"  # path of the data folder, and the names of all members
    BOOTSTRAP = "bootstrap"
    AWAIT_FIRST = "await-first"
    REUNITE = "reunite"  # seconds
    JOIN_CLUSTER = "join-cluster"
    AWAIT_MEMBER = "await-member"
    UPDATE_MEMBER = "update-member"
    LOGIN = "login"  # user, authentication method
    REMOVE_LOGIN = "remove-login"  # user
    CREATE_DATABASE = "create-database"  # database name
    MARK_LOGIN = "mark-login"  # user
    GRANT = "grant"  # user, database, then the privileges
    REVOKE = "revoke"  # user, database, then the privileges
    RESET_GRANTS = "reset-grants"  # user, then the kinds of undeclared privileges
    LOCK_LOGIN = "lock-login"  # user
    DROP_USER = "drop-user"  # user
    CONVERT_TABLE = "convert-table"  # DATABASE.TABLE
    # 11: scheduled backups
    AWAIT_BACKUPS = "await-backups"
    # 12: restore a copy
    RESTORE_COPY = "restore-copy"  # database or table, the new database, the snapshot and point in time
    # 20: the endpoint
    ELECT = "elect"  # the first writer
    AWAIT_ENDPOINT = "await-endpoint"  # service
    # 21: scale
    DEMOTE = "demote"
    REMOVE_MEMBER = "remove-member"  # service
    LEAVE_CONSUL = "leave-consul"  # role: server or client
    UNLIST = "unlist"
    # 22: rolling change
    RESTART_MEMBER = "restart-member"
    RENEW_SYSTEM = "renew-system"
    # 24: monitoring
    AWAIT_WATCH = "await-watch"
    # 25: recovery
    RECOVER = "recover"  # position, "living" or "stopped", and the number of lost transactions or UNKNOWN
    REJOIN = "rejoin"  # how many transactions it lacks, or "all"
    # 26: backup
    MAKE_REPOSITORY = "make-repository"  # the repository
    BACKUP = "backup"  # the repository
    FORGET_BACKUPS = "forget-backups"  # the retention policy
    EXPIRE_BACKUPS = "expire-backups"  # the number of segments, then the backups
    REMOVE_BROKEN = "remove-broken"  # snapshots that are not complete
    REMOVE_MERGED = "remove-merged"  # the number of segments that a merged segment repeats
    # 27: restore
    FETCH = "fetch"  # snapshot ID, its owner, position
    REPLAY = "replay"  # point in time, number of archive segments
    REPLACE_DATA = "replace-data"  # the data folder, the name under which its old contents are kept
    PUT_IN_PLACE = "put-in-place"  # id of the snapshot
    FOUND_RESTORED = "found-restored"  # id of the snapshot
    # 28: standby
    SOURCE_LOGIN = "source-login"  # source cluster, replication user, authentication method
    FOLLOW = "follow"  # source cluster, addresses of its members
    FENCE_SOURCE = "fence-source"  # source cluster
    TAKE_OVER = "take-over"  # former source cluster, "switch" or "lost"
    # 29: rotation
    ROTATE = "rotate"  # name of the credential
    END_OVERLAP = "end-overlap"  # name of the credential
    # 90: destroy
    REMOVE_SERVICES = "remove-services"  # services
    LEAVE_SWARM = "leave-swarm"
    REMOVE_CONTAINERS = "remove-containers"  # names, without the ids of tasks
    REMOVE_VOLUMES = "remove-volumes"  # names
    REMOVE_DATA = "remove-data"  # path
    REMOVE_IMAGES = "remove-images"  # tags
    SET_BACK_ENGINE = "set-back-engine"  # an EngineBefore, then the folders that are emptied
    REMOVE_FILES = "remove-files"  # paths
    REMOVE_PACKAGES = "remove-packages"
    UNDO_LAYOUT = "undo-layout"  # device, then its contents, then the owner's objects in the engine

    def __str__(self) -> str:
        return self.value


#: Actions that add a node.
NEW_NODE = frozenset({Action.CREATE, Action.ADOPT, Action.ORDER})
#: Actions that change nothing, and only wait for something that is already in progress.
WAITS = frozenset(
    {
        Action.AWAIT_MACHINE,
        Action.AWAIT_NODE,
        Action.AWAIT_AGENT,
        Action.AWAIT_FIRST,
        Action.REUNITE,
        Action.AWAIT_MEMBER,
        Action.AWAIT_ENDPOINT,
        Action.AWAIT_WATCH,
        Action.AWAIT_BACKUPS,
    }
)


@dataclass(frozen=True)
class Change:
    """One planned change.

    A step applies a change using only its ``things`` and the desired state, so it does exactly what was approved.

    Args:
        host: A node's name, ``cluster`` for a cluster-wide change, or ``here`` for this computer.
        action: The kind of change.
        things: The action's arguments, as described in :class:`Action`. They never contain a secret.
        word: The required confirmation; None if the change neither costs money nor destroys data.
        because: The reason, for display. It is ignored when changes are compared.
    """

    host: str
    action: Action
    things: tuple[str, ...] = ()
    word: Word | None = None
    because: str = field(default="", compare=False)

    def __post_init__(self) -> None:
        if not isinstance(self.action, Action):
            raise TypeError(f"not an Action: {self.action!r}; in your own steps, use Change.custom(host, description)")
        if isinstance(self.things, str) or not all(isinstance(thing, str) for thing in self.things):
            raise TypeError(f"things must be a tuple of strings: {self.things!r}")
        object.__setattr__(self, "things", tuple(self.things))

    @classmethod
    def custom(cls, host: str, description: str, *, destructive: bool = False) -> Change:
        """Create a change for a step of your own.

        Args:
            host: A node's name, or ``cluster``.
            description: What will be done. Plans show it, and an approval covers exactly this text.
            destructive: Require the confirmation DESTROY.
        """
        return cls(host, Action.CUSTOM, (mask(description),), Word.DESTROY if destructive else None)

    @property
    def description(self) -> str:
        """The description of a custom change."""
        return " ".join(self.things)

    def is_part_of(self, other: Change) -> bool:
        """Tell whether another change covers this one: same action and host, and a superset of its ``things``."""
        same = (self.host, self.action, self.word) == (other.host, other.action, other.word)
        return same and set(self.things) <= set(other.things)


def typed(word: Word, changes: Iterable[Change]) -> str:
    """Return the text that confirms these changes: the word and, for ``LOSE``, the amount that is lost.

    Example:
        >>> typed(Word.LOSE, [Change("sw2", Action.RECOVER, ("a:7", "stopped", "17"), Word.LOSE)])
        'LOSE 17'

    Args:
            word: The confirmation word.
            changes: The changes that require it.
    """
    return " ".join([word.value, *(change.things[-1] for change in changes if word is Word.LOSE)])


def by_host(changes: Iterable[Change]) -> dict[str, list[Change]]:
    """Group changes by host, preserving their order."""
    found: dict[str, list[Change]] = {}
    for change in changes:
        found.setdefault(change.host, []).append(change)
    return found


class Todo:
    """The changes to apply, taken one action at a time. Leaving any change untaken is an error.

    ::

        with Todo(changes) as todo:
            for change in todo.take(Action.LABEL): ...
    """

    def __init__(self, changes: Iterable[Change]) -> None:
        self._left: dict[Action, list[Change]] = {}
        for change in changes:
            self._left.setdefault(change.action, []).append(change)

    def take(self, action: Action) -> list[Change]:
        """Remove and return the changes with this action, in their original order."""
        return self._left.pop(action, [])

    def __contains__(self, action: Action) -> bool:
        return action in self._left

    def __enter__(self) -> Todo:
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        if kind is None and self._left:
            raise AssertionError(f"planned but not applied: {', '.join(sorted(self._left))}")

    def __iter__(self) -> Iterator[Action]:
        return iter(self._left)


def refuse_unknown(changes: Iterable[Change], handled: Mapping[Action, object]) -> None:
    """Fail before anything is changed if a step has no handler for one of the planned actions."""
    unknown = {change.action for change in changes} - set(handled)
    if unknown:
        raise AssertionError(f"planned, but the step cannot apply it: {', '.join(sorted(unknown))}")
