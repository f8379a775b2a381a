"""A change that a step is about to make."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from swarmbook.base.secrets import mask
from swarmbook.base.sql_text import mask_account_passwords
from swarmbook.model.change_fields import Field, Fields, FieldValue, fits, flatten, values_by_field

__all__ = ["NEW_NODE", "WAITS", "Action", "Change", "Todo", "Word", "by_host", "refuse_unknown", "typed"]


class Word(StrEnum):
    """The word that an operator types to confirm a change that costs money or destroys data."""

    ORDER = "ORDER"
    DESTROY = "DESTROY"
    CANCEL = "CANCEL"
    RESTORE = "RESTORE"
    PROMOTE = "PROMOTE"
    REPLACE = "REPLACE"
    LOSE = "LOSE"  # the operator also types the number of lost transactions; see :func:`typed`


class Action(StrEnum):
    """Every kind of change that a step can make.

    Each action is defined by its value, followed by the fields of :attr:`Change.things` in order.

    The values are stored in plan files and the ledger. Adding a value is compatible, but renaming a value requires a
    new plan ``FORMAT``.
    """

    _value_: str
    _fields: tuple[Field[Any], ...]

    def __new__(cls, value: str, *fields: Field[Any]) -> Action:
        action = str.__new__(cls, value)
        action._value_ = value
        action._fields = fields
        return action

    @property
    def fields(self) -> tuple[str, ...]:
        """The names of the action's fields. ``*names`` takes any number of values, and ``name?`` is optional."""
        return tuple(str(field) for field in self._fields)

    # A step in a user's notebook
    CUSTOM = "custom", Fields.details  # details: the user's description of the change
    AWAIT_PERSON = "await-person", Fields.details  # details: the instructions of a manual step
    # 14 and 15: migrations and schema changes
    OVERWRITE = "overwrite", Fields.names
    IMPORT_DUMP = "import-dump", Fields.name, Fields.label, Fields.databases  # the label is the dump's SHA-256
    COPY_DATABASES = "copy-databases", Fields.source, Fields.details
    REPLICATE = "replicate", Fields.source
    CUT_OVER = "cut-over", Fields.source, Fields.details
    COMPARE = "compare", Fields.name
    GO_BACK = "go-back", Fields.source, Fields.details
    ABANDON_MIGRATION = "abandon-migration", Fields.source
    REMOVE_COPY = "remove-copy", Fields.table
    # Here label is the statement's ID, name is its text, and seconds is the longest write pause.
    ALTER = "alter", Fields.label, Fields.name, Fields.method, Fields.seconds, Fields.details
    # 01: the key, the machines, the inventory
    TAKE_KEY = "take-key", Fields.path
    GENERATE_KEY = "generate-key"
    START_ENGINE_HERE = "start-engine-here"
    CREATE = "create", Fields.details  # details: the price, if any
    ADOPT = "adopt"
    ORDER = "order", Fields.name, Fields.details  # `name` is the machine type, and `details` is its price
    AWAIT_MACHINE = "await-machine"
    START_MACHINE = "start-machine"
    PUT_KEY = "put-key"
    SECURITY_GROUP = "security-group", Fields.addresses  # the address ranges that may connect over SSH
    JOIN_SECURITY_GROUP = "join-security-group"
    TAG = "tag", Fields.names
    INVENTORY = "inventory"
    PIN = "pin"
    REMOVE = "remove", Fields.name  # name is a provider resource or the cluster's folder
    # 02: packages and the second disk
    UPDATE = "update"
    INSTALL = "install", Fields.names
    WIPE_DISK = "wipe-disk", Fields.device, Fields.layers
    # Only the device is given if the node's kernel is not known yet.
    LAY_OUT = "lay-out", Fields.device, Fields.layout.optional(), Fields.layers
    MOUNT = "mount", Fields.device, Fields.path
    REMOUNT = "remount", Fields.device, Fields.options
    FSTAB = "fstab", Fields.device, Fields.options
    GUARD = "guard", Fields.device
    # 03: firewalls, engines, the swarm, images
    WALL = "wall", Fields.rules  # "PORT/PROTOCOL for SOURCES"
    REMOVE_WALL = "remove-wall", Fields.table, Fields.paths
    OPEN_PORTS = "open-ports", Fields.rules  # ports to open in the host's own firewall
    CLOSE_PORTS = "close-ports", Fields.rules  # ports to close in the host's own firewall
    ISSUE = "issue", Fields.name  # a certificate that is kept on this computer
    INSTALL_ENGINE = "install-engine", Fields.source.optional()  # "system" or "docker"
    CERTIFICATE = "certificate", Fields.names  # the certificate's subject alternative names
    REPLACE_AUTHORITY = "replace-authority", Fields.name  # the CA's purpose
    RENEW_IN_PLACE = "renew-in-place", Fields.name  # the certificate's owner
    SETTINGS = "settings", Fields.path
    # In records of early versions, `addresses` does not include the address type.
    LISTEN = "listen", Fields.addresses, Fields.port
    ENABLE = "enable"
    START = "start"
    RESTART = "restart"
    INIT_SWARM = "init-swarm"
    JOIN_SWARM = "join-swarm", Fields.role
    PROMOTE = "promote"
    AUTOLOCK = "autolock", Fields.state  # "on" or "off"
    HEARTBEAT = "heartbeat", Fields.seconds
    SWARM_CERTIFICATE_DAYS = "swarm-certificate-days", Fields.days
    UNLOCK = "unlock"
    RECORD_SWARM = "record-swarm"
    LABEL = "label", Fields.label  # KEY=VALUE
    AWAIT_NODE = "await-node"
    LEAVE_OUT = "leave-out", Fields.node_id
    TAKE_BACK = "take-back", Fields.node_id
    FORGET = "forget", Fields.node_id, Fields.role
    IMAGES = "images", Fields.names  # tags, or a description of the image
    # 04: Consul
    SECRET = "secret", Fields.name  # the secret's name without its content hash
    REMOVE_SECRETS = "remove-secrets", Fields.names  # the secrets' names, including their content hashes
    PUT_FILES = "put-files", Fields.paths
    RESTART_AGENT = "restart-agent", Fields.service
    AWAIT_AGENT = "await-agent", Fields.service
    DEPLOY = "deploy", Fields.service
    TOKEN = "token", Fields.name
    REMOVE_TOKEN = "remove-token", Fields.name
    GOSSIP_KEY = "gossip-key"
    # 06: the overlay network
    # The only option is "encrypted".
    CREATE_NETWORK = "create-network", Fields.name, Fields.subnet, Fields.mtu, Fields.options.optional()
    # 07: Galera
    CONFIG = "config", Fields.name
    MAKE_FOLDER = "make-folder", Fields.path
    SET_ASIDE = "set-aside", Fields.path
    WITHDRAW_MARK = "withdraw-mark", Fields.path
    # This action occurs only in records of release 0.1.0. Its state is "yes" or "no".
    ALONE = "alone", Fields.paths, Fields.state
    LIST_MEMBERS = "list-members", Fields.path, Fields.names
    BOOTSTRAP = "bootstrap"
    AWAIT_FIRST = "await-first"
    REUNITE = "reunite", Fields.seconds
    JOIN_CLUSTER = "join-cluster"
    AWAIT_MEMBER = "await-member"
    UPDATE_MEMBER = "update-member"
    LOGIN = "login", Fields.user, Fields.method
    REMOVE_LOGIN = "remove-login", Fields.user
    CREATE_DATABASE = "create-database", Fields.database
    MARK_LOGIN = "mark-login", Fields.user
    GRANT = "grant", Fields.user, Fields.database, Fields.privileges
    REVOKE = "revoke", Fields.user, Fields.database, Fields.privileges
    # `privileges` lists the kinds of undeclared privilege that the user holds.
    RESET_GRANTS = "reset-grants", Fields.user, Fields.privileges
    LOCK_LOGIN = "lock-login", Fields.user
    DROP_USER = "drop-user", Fields.user
    CONVERT_TABLE = "convert-table", Fields.table  # DATABASE.TABLE
    # 11: scheduled backups
    AWAIT_BACKUPS = "await-backups"
    # 12: restore a copy
    # The source is a snapshot and a point in time.
    RESTORE_COPY = "restore-copy", Fields.name, Fields.database, Fields.source
    # 16: set-aside data
    REMOVE_SET_ASIDE = "remove-set-aside", Fields.path
    # 20: the endpoint
    ELECT = "elect", Fields.name  # name is the member that becomes the first writer
    AWAIT_ENDPOINT = "await-endpoint", Fields.service
    # 08, 09 and 30: faults that are injected into a lab
    FAULT = "fault", Fields.details
    END_FAULT = "end-fault", Fields.details
    # 21: scale
    DEMOTE = "demote"
    REMOVE_MEMBER = "remove-member", Fields.service
    LEAVE_CONSUL = "leave-consul", Fields.role
    UNLIST = "unlist"
    # 22: rolling change
    RESTART_MEMBER = "restart-member"
    RENEW_SYSTEM = "renew-system"
    # 24: monitoring
    AWAIT_WATCH = "await-watch"
    AWAIT_UPDATE = "await-update", Fields.service
    # 25: recovery
    # The state is "living" or "stopped". `transactions` is the number of lost transactions, or "UNKNOWN".
    RECOVER = "recover", Fields.position, Fields.state, Fields.transactions.optional()
    REJOIN = "rejoin", Fields.transactions  # the number of missing transactions, or "all"
    # 26: backup
    MAKE_REPOSITORY = "make-repository", Fields.repository
    BACKUP = "backup", Fields.repository
    FORGET_BACKUPS = "forget-backups", Fields.options  # the retention policy
    EXPIRE_BACKUPS = "expire-backups", Fields.segments, Fields.names
    REMOVE_BROKEN = "remove-broken", Fields.names  # incomplete snapshots
    REMOVE_MERGED = "remove-merged", Fields.segments  # the segments that a merged segment has superseded
    # 27: restore
    FETCH = "fetch", Fields.snapshot, Fields.source, Fields.position
    REPLAY = "replay", Fields.position, Fields.segments, Fields.details
    REPLACE_DATA = "replace-data", Fields.path, Fields.name, Fields.databases  # the old data is kept under this name
    PUT_IN_PLACE = "put-in-place", Fields.snapshot
    FOUND_RESTORED = "found-restored", Fields.snapshot
    # 28: standby
    SOURCE_LOGIN = "source-login", Fields.source, Fields.user, Fields.method
    FOLLOW = "follow", Fields.source, Fields.source_hosts
    FENCE_SOURCE = "fence-source", Fields.source
    TAKE_OVER = "take-over", Fields.source, Fields.method  # method is "switch" or "lost"
    # 29: rotation
    ROTATE = "rotate", Fields.name
    END_OVERLAP = "end-overlap", Fields.name
    REPLACE_DIRECTORY = "replace-directory", Fields.names  # the passwords that stop working at once
    # 90: destroy
    REMOVE_SERVICES = "remove-services", Fields.names
    LEAVE_SWARM = "leave-swarm"
    REMOVE_CONTAINERS = "remove-containers", Fields.names  # the containers' names without their task IDs
    REMOVE_VOLUMES = "remove-volumes", Fields.names
    REMOVE_BACKUPS = "remove-backups", Fields.path  # a node's own repository
    REMOVE_DATA = "remove-data", Fields.path
    REMOVE_IMAGES = "remove-images", Fields.names
    # The state is an OriginalEngineState, and the paths are the folders to empty.
    SET_BACK_ENGINE = "set-back-engine", Fields.state, Fields.paths
    REMOVE_FILES = "remove-files", Fields.paths
    REMOVE_PACKAGES = "remove-packages", Fields.names  # packages and repository files
    # After the layers, `things` lists the user's own Docker objects that are stored on the disk.
    UNDO_LAYOUT = "undo-layout", Fields.device, Fields.layers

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
        Action.AWAIT_UPDATE,
        Action.AWAIT_BACKUPS,
        Action.AWAIT_PERSON,
    }
)


@dataclass(frozen=True, init=False)
class Change(Fields):
    """One planned change.

    A step applies a change using only its ``things`` and the desired state, so it does exactly what was approved.
    Pass and read ``things`` through the fields that the action declares.

    Example:
        >>> change = Change("cluster", Action.GRANT, user="app", database="shop", privileges=["SELECT", "INSERT"])
        >>> change.user, change.privileges
        ('app', ('SELECT', 'INSERT'))
        >>> change.things
        ('app', 'shop', 'SELECT', 'INSERT')

    Args:
        host: A node's name, ``cluster`` for a cluster-wide change, or ``here`` for this computer.
        action: The kind of change.
        things: The values of the action's fields in order, as plans and records store them. They never contain a
            secret.
        word: The required confirmation; None if the change neither costs money nor destroys data.
        because: The reason, for display. It is ignored when changes are compared.
        **fields: The action's fields by name, instead of ``things``.

    Raises:
        TypeError: A field is unknown to the action, is missing, or has the wrong type; or ``things`` has too few
            or too many values.
    """

    host: str
    action: Action
    things: tuple[str, ...] = ()
    word: Word | None = None
    because: str = field(default="", compare=False)

    def __init__(
        self,
        host: str,
        action: Action,
        things: tuple[str, ...] = (),
        word: Word | None = None,
        because: str = "",
        **fields: FieldValue,
    ) -> None:
        if not isinstance(action, Action):
            raise TypeError(f"not an Action: {action!r}; in your own steps, use Change.custom(host, description)")
        if isinstance(things, str) or not all(isinstance(thing, str) for thing in things):
            raise TypeError(f"things must be a tuple of strings: {things!r}")
        if fields and things:
            raise TypeError("pass either things or named fields, not both")
        things = flatten(action._fields, fields) if fields else tuple(things)
        if not fits(action._fields, things):
            raise TypeError(f"the action {action} has the fields ({', '.join(action.fields)}), but got {things}")
        vars(self).update(host=host, action=action, things=things, word=word, because=because)

    @classmethod
    def _from_stored(cls, host: str, action: Action, things: tuple[str, ...], word: Word | None) -> Change:
        """Create a change from a plan or a ledger, where an action can have any number of values."""
        if not all(isinstance(thing, str) for thing in things):
            raise TypeError(f"things must be a tuple of strings: {things!r}")
        change = cls.__new__(cls)
        vars(change).update(host=host, action=action, things=things, word=word, because="")
        return change

    def _stored_value(self, name: str) -> str | list[str]:
        values = values_by_field(self.action._fields, self.things)
        if name not in values:
            raise AttributeError(f"this {self.action} change has no {name}: {self.things}")
        return values[name]

    @classmethod
    def custom(cls, host: str, description: str, *, destructive: bool = False) -> Change:
        """Create a change for a step of your own.

        Args:
            host: A node's name, or ``cluster``.
            description: What will be done. Plans show it, and an approval covers exactly this text. Secrets and
                the passwords of account statements are masked. To pin such a password, return it from ``want``.
            destructive: Require the confirmation DESTROY.
        """
        shown = mask_account_passwords(mask(description))
        return cls(host, Action.CUSTOM, details=[shown], word=Word.DESTROY if destructive else None)

    @property
    def description(self) -> str:
        """The description of a custom change."""
        return " ".join(self.things)

    def is_part_of(self, other: Change) -> bool:
        """Tell whether an approval of ``other`` covers this change.

        A list field may have fewer items. The host, action, confirmation and all other fields must be equal.
        """
        if (self.host, self.action, self.word) != (other.host, other.action, other.word):
            return False
        fields = self.action._fields
        if not fits(fields, self.things) or not fits(fields, other.things):
            return self.things == other.things
        actual = values_by_field(fields, self.things)
        approved = values_by_field(fields, other.things)
        for declared in fields:
            name = declared.name
            covered = set(actual[name]) <= set(approved[name]) if declared.variadic else actual[name] == approved[name]
            if not covered:
                return False
        return True


def typed(word: Word, changes: Iterable[Change]) -> str:
    """Return the text that confirms these changes: the word and, for ``LOSE``, the amount that is lost.

    Example:
        >>> change = Change("sw2", Action.RECOVER, position="a:7", state="stopped", transactions="17", word=Word.LOSE)
        >>> typed(Word.LOSE, [change])
        'LOSE 17'
    """
    if word is not Word.LOSE:
        return str(word.value)
    # The amount lost is the last item of `things`. It is not read by field name, because a user's step may require LOSE
    # for an action that has no such field.
    amounts = [change.things[-1] for change in changes]
    return " ".join([word.value, *amounts])


def by_host(changes: Iterable[Change]) -> dict[str, list[Change]]:
    """Group changes by host, preserving their order."""
    groups: dict[str, list[Change]] = {}
    for change in changes:
        groups.setdefault(change.host, []).append(change)
    return groups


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
