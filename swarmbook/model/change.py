"""A change that a step is about to make."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Generic, TypeVar

from swarmbook.base.secrets import mask

__all__ = ["NEW_NODE", "WAITS", "Action", "Change", "Todo", "Word", "by_host", "refuse_unknown", "typed"]

_T = TypeVar("_T")


class Word(str, Enum):
    """The word that an operator types to confirm a change that costs money or destroys data."""

    ORDER = "ORDER"
    DESTROY = "DESTROY"
    CANCEL = "CANCEL"
    RESTORE = "RESTORE"
    PROMOTE = "PROMOTE"
    LOSE = "LOSE"  # the operator also types the number of lost transactions; see :func:`typed`


class Action(str, Enum):
    """Every kind of change that a step can make.

    Each action is defined by two strings: its value, and the names of the fields in :attr:`Change.things`, in order. A
    field written as ``*names`` takes any number of values, and a field written as ``name?`` is optional.

    The values are stored in plan files and the ledger. Adding a value is compatible, but renaming a value requires a
    new plan ``FORMAT``.
    """

    _value_: str
    fields: tuple[str, ...]

    def __new__(cls, value: str, fields: str = "") -> Action:
        action = str.__new__(cls, value)
        action._value_, action.fields = value, tuple(fields.split())
        return action

    # A step in a user's notebook
    CUSTOM = "custom", "*details"  # details: the user's description of the change
    # 14 and 15: migrations and schema changes
    OVERWRITE = "overwrite", "*names"
    IMPORT_DUMP = "import-dump", "name label *databases"  # the label is the dump's SHA-256
    COPY_DATABASES = "copy-databases", "source *details"
    REPLICATE = "replicate", "source"
    CUT_OVER = "cut-over", "source *details"
    ABANDON_MIGRATION = "abandon-migration", "source"
    REMOVE_COPY = "remove-copy", "table"
    # Here label is the statement's ID, name is its text, and seconds is the longest write pause.
    ALTER = "alter", "label name method seconds *details"
    # 01: the key, the machines, the inventory
    TAKE_KEY = "take-key", "path"
    GENERATE_KEY = "generate-key"
    START_ENGINE_HERE = "start-engine-here"
    CREATE = "create", "*details"  # details: the price, if any
    ADOPT = "adopt"
    ORDER = "order", "name *details"  # `name` is the machine type, and `details` is its price
    AWAIT_MACHINE = "await-machine"
    START_MACHINE = "start-machine"
    PUT_KEY = "put-key"
    SECURITY_GROUP = "security-group", "*addresses"  # the address ranges that may connect over SSH
    JOIN_SECURITY_GROUP = "join-security-group"
    TAG = "tag", "*names"
    INVENTORY = "inventory"
    PIN = "pin"
    REMOVE = "remove", "name"  # name is a provider resource or the cluster's folder
    # 02: packages and the second disk
    UPDATE = "update"
    INSTALL = "install", "*names"
    WIPE_DISK = "wipe-disk", "device *layers"
    # Only the device is given if the node's kernel is not known yet.
    LAY_OUT = "lay-out", "device layout? *layers"
    MOUNT = "mount", "device path"
    REMOUNT = "remount", "device options"
    FSTAB = "fstab", "device options"
    GUARD = "guard", "device"
    # 03: firewalls, engines, the swarm, images
    WALL = "wall", "*rules"  # "PORT/PROTOCOL for SOURCES"
    REMOVE_WALL = "remove-wall", "table *paths"
    OPEN_PORTS = "open-ports", "*rules"  # ports to open in the host's own firewall
    CLOSE_PORTS = "close-ports", "*rules"  # ports to close in the host's own firewall
    ISSUE = "issue", "name"  # a certificate that is kept on this computer
    INSTALL_ENGINE = "install-engine", "source?"  # "system" or "docker"
    CERTIFICATE = "certificate", "*names"  # the certificate's subject alternative names
    REPLACE_AUTHORITY = "replace-authority", "name"  # the CA's purpose
    RENEW_IN_PLACE = "renew-in-place", "name"  # the certificate's owner
    SETTINGS = "settings", "path"
    # In records of early versions, `addresses` does not include the address type.
    LISTEN = "listen", "*addresses port"
    ENABLE = "enable"
    START = "start"
    RESTART = "restart"
    INIT_SWARM = "init-swarm"
    JOIN_SWARM = "join-swarm", "role"
    PROMOTE = "promote"
    AUTOLOCK = "autolock", "state"  # "on" or "off"
    HEARTBEAT = "heartbeat", "seconds"
    SWARM_CERTIFICATE_DAYS = "swarm-certificate-days", "days"
    UNLOCK = "unlock"
    RECORD_SWARM = "record-swarm"
    LABEL = "label", "label"  # KEY=VALUE
    AWAIT_NODE = "await-node"
    LEAVE_OUT = "leave-out", "node_id"
    TAKE_BACK = "take-back", "node_id"
    FORGET = "forget", "node_id role"
    IMAGES = "images", "*names"  # tags, or a description of the image
    # 04: Consul
    SECRET = "secret", "name"  # the secret's name without its content hash
    REMOVE_SECRETS = "remove-secrets", "*names"  # the secrets' names, including their content hashes
    PUT_FILES = "put-files", "*paths"
    RESTART_AGENT = "restart-agent", "service"
    AWAIT_AGENT = "await-agent", "service"
    DEPLOY = "deploy", "service"
    TOKEN = "token", "name"
    REMOVE_TOKEN = "remove-token", "name"
    GOSSIP_KEY = "gossip-key"
    # 06: the overlay network
    CREATE_NETWORK = "create-network", "name subnet mtu options?"  # the only option is "encrypted"
    # 07: Galera
    CONFIG = "config", "name"
    MAKE_FOLDER = "make-folder", "path"
    SET_ASIDE = "set-aside", "path"
    WITHDRAW_MARK = "withdraw-mark", "path"
    # This action occurs only in records of release 0.1.0. Its state is "yes" or "no".
    ALONE = "alone", "*paths state"
    LIST_MEMBERS = "list-members", "path *names"
    BOOTSTRAP = "bootstrap"
    AWAIT_FIRST = "await-first"
    REUNITE = "reunite", "seconds"
    JOIN_CLUSTER = "join-cluster"
    AWAIT_MEMBER = "await-member"
    UPDATE_MEMBER = "update-member"
    LOGIN = "login", "user method"
    REMOVE_LOGIN = "remove-login", "user"
    CREATE_DATABASE = "create-database", "database"
    MARK_LOGIN = "mark-login", "user"
    GRANT = "grant", "user database *privileges"
    REVOKE = "revoke", "user database *privileges"
    # `privileges` lists the kinds of undeclared privilege that the user holds.
    RESET_GRANTS = "reset-grants", "user *privileges"
    LOCK_LOGIN = "lock-login", "user"
    DROP_USER = "drop-user", "user"
    CONVERT_TABLE = "convert-table", "table"  # DATABASE.TABLE
    # 11: scheduled backups
    AWAIT_BACKUPS = "await-backups"
    # 12: restore a copy
    RESTORE_COPY = "restore-copy", "name database source"  # the source is a snapshot and a point in time
    # 20: the endpoint
    ELECT = "elect", "name"  # name is the member that becomes the first writer
    AWAIT_ENDPOINT = "await-endpoint", "service"
    # 21: scale
    DEMOTE = "demote"
    REMOVE_MEMBER = "remove-member", "service"
    LEAVE_CONSUL = "leave-consul", "role"
    UNLIST = "unlist"
    # 22: rolling change
    RESTART_MEMBER = "restart-member"
    RENEW_SYSTEM = "renew-system"
    # 24: monitoring
    AWAIT_WATCH = "await-watch"
    # 25: recovery
    # The state is "living" or "stopped". `transactions` is the number of lost transactions, or "UNKNOWN".
    RECOVER = "recover", "position state transactions?"
    REJOIN = "rejoin", "transactions"  # the number of missing transactions, or "all"
    # 26: backup
    MAKE_REPOSITORY = "make-repository", "repository"
    BACKUP = "backup", "repository"
    FORGET_BACKUPS = "forget-backups", "options"  # the retention policy
    EXPIRE_BACKUPS = "expire-backups", "segments *names"
    REMOVE_BROKEN = "remove-broken", "*names"  # incomplete snapshots
    REMOVE_MERGED = "remove-merged", "segments"  # the segments that a merged segment has superseded
    # 27: restore
    FETCH = "fetch", "snapshot source position"
    REPLAY = "replay", "position segments *details"
    REPLACE_DATA = "replace-data", "path name *databases"  # the old data is kept under this name
    PUT_IN_PLACE = "put-in-place", "snapshot"
    FOUND_RESTORED = "found-restored", "snapshot"
    # 28: standby
    SOURCE_LOGIN = "source-login", "source user method"
    FOLLOW = "follow", "source source_hosts"
    FENCE_SOURCE = "fence-source", "source"
    TAKE_OVER = "take-over", "source method"  # method is "switch" or "lost"
    # 29: rotation
    ROTATE = "rotate", "name"
    END_OVERLAP = "end-overlap", "name"
    # 90: destroy
    REMOVE_SERVICES = "remove-services", "*names"
    LEAVE_SWARM = "leave-swarm"
    REMOVE_CONTAINERS = "remove-containers", "*names"  # the containers' names without their task IDs
    REMOVE_VOLUMES = "remove-volumes", "*names"
    REMOVE_DATA = "remove-data", "path"
    REMOVE_IMAGES = "remove-images", "*names"
    # The state is an OriginalEngineState, and the paths are the folders to empty.
    SET_BACK_ENGINE = "set-back-engine", "state *paths"
    REMOVE_FILES = "remove-files", "*paths"
    REMOVE_PACKAGES = "remove-packages", "*names"  # packages and repository files
    # After the layers, `things` lists the user's own Docker objects that are stored on the disk.
    UNDO_LAYOUT = "undo-layout", "device *layers"

    def __str__(self) -> str:
        return self._value_


#: The actions that add a node to the cluster.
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


class _Field(Generic[_T]):
    """A descriptor for one field of a change.

    It returns the values in ``Change.things`` that the action declares under the field's name.
    """

    def __init__(self, convert: Callable[[Any], _T]) -> None:
        self._convert = convert

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, change: Change | None, owner: type) -> _T:
        if change is None:
            return self  # type: ignore[return-value]
        values = _values_by_field(change)
        if self._name not in values:
            raise AttributeError(f"this {change.action} change has no {self._name}: {change.things}")
        return self._convert(values[self._name])


def _values_by_field(change: Change) -> dict[str, str | list[str]]:
    values: dict[str, str | list[str]] = {}
    fields, rest = list(change.action.fields), list(change.things)
    while fields:
        name = fields.pop(0)
        if name.startswith("*"):
            values[name[1:]] = [rest.pop(0) for _ in range(len(rest) - len(fields))]
        elif rest or name.endswith("?"):
            values[name.rstrip("?")] = rest.pop(0) if rest else ""
    return values


@dataclass(frozen=True)
class Change:
    """One planned change.

    A step applies a change using only its ``things`` and the desired state, so it does exactly what was approved.
    Read ``things`` through the fields that the action declares. Any other field raises AttributeError.

    Example:
        >>> change = Change("cluster", Action.GRANT, ("app", "shop", "SELECT", "INSERT"))
        >>> change.user, change.database, change.privileges
        ('app', 'shop', ('SELECT', 'INSERT'))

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

    mtu = _Field(int)
    port = _Field(int)
    seconds = _Field(int)
    segments = _Field(int)
    database = _Field(str)
    device = _Field(str)
    label = _Field(str)
    layout = _Field(str)
    method = _Field(str)
    name = _Field(str)
    node_id = _Field(str)
    options = _Field(str)
    path = _Field(str)
    position = _Field(str)
    repository = _Field(str)
    role = _Field(str)
    service = _Field(str)
    snapshot = _Field(str)
    source = _Field(str)
    source_hosts = _Field(str)
    state = _Field(str)
    subnet = _Field(str)
    table = _Field(str)
    transactions = _Field(str)
    user = _Field(str)
    addresses = _Field(tuple[str, ...])
    databases = _Field(tuple[str, ...])
    details = _Field(tuple[str, ...])
    layers = _Field(tuple[str, ...])
    names = _Field(tuple[str, ...])
    paths = _Field(tuple[str, ...])
    privileges = _Field(tuple[str, ...])
    rules = _Field(tuple[str, ...])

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
        """Tell whether ``other`` has the same action, host and confirmation, and all of these ``things``."""
        same = (self.host, self.action, self.word) == (other.host, other.action, other.word)
        return same and set(self.things) <= set(other.things)


def typed(word: Word, changes: Iterable[Change]) -> str:
    """Return the text that confirms these changes: the word and, for ``LOSE``, the amount that is lost.

    Example:
        >>> typed(Word.LOSE, [Change("sw2", Action.RECOVER, ("a:7", "stopped", "17"), Word.LOSE)])
        'LOSE 17'
    """
    # The amount lost is the last item of `things`. It is not read by field name, because a user's step may require LOSE
    # for an action that has no such field.
    return " ".join([word.value, *(change.things[-1] for change in changes if word is Word.LOSE)])


def by_host(changes: Iterable[Change]) -> dict[str, list[Change]]:
    """Group changes by host, preserving their order."""
    found: dict[str, list[Change]] = {}
    for change in changes:
        found.setdefault(change.host, []).append(change)
    return found


class Todo:
    """The changes that a step must apply, which it takes one action at a time.

    It is an error to leave the ``with`` block before every change has been taken.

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
