"""The stable code of every error."""

from __future__ import annotations

from enum import StrEnum

__all__ = ["Code"]


class Code(StrEnum):
    """Stable error codes.

    The first group holds the default code of each class in :mod:`swarmbook.base.errors`. The others are passed where an
    error is raised, as in ``code=Code.DISK_NOT_EMPTY``. mypy and the error's constructor both reject a misspelt code.
    """

    # The default codes of the error classes.
    FAILED = "failed"
    CHECK_FAILED = "check-failed"
    USAGE = "usage"
    PARAMETERS_WRONG = "parameters-wrong"
    NOT_CONFIRMED = "not-confirmed"
    OUT_OF_ORDER = "out-of-order"
    UNEXPECTED = "unexpected"
    ENGINE_UNAVAILABLE = "engine-unavailable"
    HOST_UNREACHABLE = "host-unreachable"
    LOGIN_REFUSED = "login-refused"
    HOST_KEY_CHANGED = "host-key-changed"
    COMMAND_FAILED = "command-failed"
    FOREIGN_DATA = "foreign-data"
    PROVIDER_FAILED = "provider-failed"
    ORDER_UNCERTAIN = "order-uncertain"
    LOCK_HELD = "lock-held"
    PLAN_MISMATCH = "plan-mismatch"
    WAIT_TIMEOUT = "wait-timeout"
    INTERRUPTED = "interrupted"

    # Requests that are refused before any change is made.
    APPROVED_ANOTHER_PLAN = "approved-another-plan"
    APPROVAL_MISSING = "approval-missing"
    APPROVAL_SPENT = "approval-spent"
    BOOK_NOT_HERE = "book-not-here"
    MANUAL_STEP = "manual-step"
    NOTEBOOK_INVALID = "notebook-invalid"
    CLUSTER_NOT_THERE = "cluster-not-there"
    CLUSTER_STILL_THERE = "cluster-still-there"
    SETTINGS_REFUSED = "settings-refused"
    CHANGE_PUT_BACK = "change-put-back"
    NO_DOWNGRADE = "no-downgrade"
    INIT_SCRIPTS_REFUSED = "init-scripts-refused"
    INIT_SCRIPTS_NOT_THERE = "init-scripts-not-there"
    NODE_TAKEN_OUT = "node-taken-out"
    GATE_CLOSED = "gate-closed"
    ROLLING_UNDER_WAY = "rolling-under-way"
    OPERATION_UNFINISHED = "operation-unfinished"
    DIRECTORY_OUTDATED = "directory-outdated"
    NOBODY_SERVES = "nobody-serves"
    DRILL_NEEDS_LAB = "drill-needs-lab"
    RECOVERY_UNDECIDED = "recovery-undecided"
    MEMBERS_NOT_SYNCED = "members-not-synced"
    NODE_UNKNOWN = "node-unknown"
    NO_COPY_OF_THE_BOOK = "no-copy-of-the-book"
    PARAMETERS_NOT_READ = "parameters-not-read"
    SECRET_LOST = "secret-lost"  # noqa: S105 - a code, not a secret
    SECRET_NOT_THERE = "secret-not-there"  # noqa: S105 - a code, not a secret
    SECRET_REVOKED = "secret-revoked"  # noqa: S105 - likewise
    SECRET_UNFIT = "secret-unfit"  # noqa: S105 - likewise

    # Failures on the control host, including library errors.
    DATABASE_FAILED = "database-failed"
    FILE_FAILED = "file-failed"
    MODULE_SHADOWED = "module-shadowed"
    NOTEBOOK_FAILED = "notebook-failed"
    NOT_TEXT = "not-text"
    NOT_UNDERSTOOD = "not-understood"
    NO_ANSWER = "no-answer"
    NO_ROOM_HERE = "no-room-here"
    OWN_FAULT = "own-fault"
    PROGRAM_FAILED = "program-failed"
    TOO_MANY_FILES = "too-many-files"

    # Audit findings about run records.
    ENVELOPE_WRONG = "envelope-wrong"
    RECORD_CHANGED = "record-changed"
    RECORD_FOREIGN_KEY = "record-foreign-key"
    RECORD_NOT_READ = "record-not-read"
    RECORD_NOT_VOUCHED = "record-not-vouched"
    RECORD_OF_ANOTHER_CLUSTER = "record-of-another-cluster"
    RECORD_REPLAYED = "record-replayed"
    RECORD_UNFINISHED = "record-unfinished"
    RECORD_UNSIGNED = "record-unsigned"
    RUN_BEFORE_DIFFERS = "run-before-differs"
    RUN_BEFORE_MISSING = "run-before-missing"

    # Invalid output from a host.
    ANSWER_REFUSED = "answer-refused"
    OUTPUT_TOO_LONG = "output-too-long"

    # Errors in provisioning or reaching machines.
    ADDRESS_UNKNOWN = "address-unknown"
    CAPABILITIES_REFUSED = "capabilities-refused"
    CLEARTEXT_REFUSED = "cleartext-refused"
    COMMAND_KILLED = "command-killed"
    COMMAND_TIMED_OUT = "command-timed-out"
    CONNECTION_BROKE = "connection-broke"
    CREDENTIALS_MISSING = "credentials-missing"
    CREDENTIALS_REFUSED = "credentials-refused"
    ENGINE_NOT_THERE = "engine-not-there"
    FORWARDING_REFUSED = "forwarding-refused"
    HOST_KEY_NOT_PINNED = "host-key-not-pinned"
    HOST_OFF = "host-off"
    IMAGE_SELF_TEST_FAILED = "image-self-test-failed"
    SECURITY_GROUP_CLOSED = "security-group-closed"
    INSTANCE_TWICE = "instance-twice"
    INSTANCE_SILENT = "instance-silent"
    INVENTORY_NOT_READ = "inventory-not-read"
    JUMP_OR_ADDRESS_WRONG = "jump-or-address-wrong"
    KEY_GONE = "key-gone"
    LAB_PORT_TAKEN = "lab-port-taken"
    LAB_OF_ANOTHER_FOLDER = "lab-of-another-folder"
    LOGIN_NOT_YET = "login-not-yet"
    LOGIN_RUNS_NOTHING = "login-runs-nothing"
    MACHINE_ID_MISSING = "machine-id-missing"
    NOT_OFFERED = "not-offered"
    PACKAGES_LOCKED = "packages-locked"
    PROVIDER_SAYS_NO = "provider-says-no"
    RATE_LIMITED = "rate-limited"
    SSH_AGENT_LACKS_KEY = "ssh-agent-lacks-key"
    SSH_CONFIG_UNCLEAR = "ssh-config-unclear"
    SSH_KEY_NOT_READ = "ssh-key-not-read"
    SSH_KEY_UNUSABLE = "ssh-key-unusable"
    STARTS_YET = "starts-yet"
    SUDO_ASKS = "sudo-asks"
    WALL_TAKEN_BACK = "wall-taken-back"

    # Failed preflight checks.
    CLOCKS_DIFFER = "clocks-differ"
    NAME_DIFFERS = "name-differs"
    PACKETS_TOO_LARGE = "packets-too-large"
    PORTS_CLOSED = "ports-closed"
    PORTS_OPEN = "ports-open"
    PORT_HELD = "port-held"

    # Errors of disks and Docker Engines.
    FALLBACK_USED = "fallback-used"
    BUILD_FAILED = "build-failed"
    DISK_FULL = "disk-full"
    DISK_NOT_EMPTY = "disk-not-empty"
    ENGINE_DOES_NOT_START = "engine-does-not-start"
    ENGINE_LOSES_NAMES = "engine-loses-names"
    NAME_LOST = "name-lost"
    ENGINE_SAYS_NO = "engine-says-no"
    ENGINE_STOPPED = "engine-stopped"
    MOUNT_POINT_TAKEN = "mount-point-taken"
    ENGINE_IN_A_SWARM = "engine-in-a-swarm"
    SWARM_LOCKED = "swarm-locked"
    ENGINE_SETTINGS_NOT_READ = "engine-settings-not-read"
    ENGINE_SETTINGS_RULE_OUT = "engine-settings-rule-out"
    IMAGE_NOT_TAKEN = "image-not-taken"
    NOT_FOUND = "not-found"

    # Errors of the swarm, Consul, the overlay network and Galera members.
    CONSUL_PORT_TAKEN = "consul-port-taken"
    COMMITS_STALLED = "commits-stalled"
    MEMBER_EVICTED = "member-evicted"
    ALTER_REFUSED = "alter-refused"
    COPY_DIFFERS = "copy-differs"
    DUMP_INVALID = "dump-invalid"
    MIGRATION_REFUSED = "migration-refused"
    REPLICATION_STOPPED = "replication-stopped"
    SOURCE_UNAVAILABLE = "source-unavailable"
    SOURCE_WRITABLE = "source-writable"
    SQL_FAILED = "sql-failed"
    NO_ROOM_FOR_TABLES = "no-room-for-tables"
    UNSAFE_DEFINER = "unsafe-definer"
    BINLOGS_PURGED = "binlogs-purged"
    CACHED_SEQUENCE = "cached-sequence"
    REFUSED_PROGRAM = "refused-program"
    REFUSED_GRANT = "refused-grant"
    ZONED_COLUMN = "zoned-column"
    UNSAFE_HISTORY = "unsafe-history"
    DEFAULT_CHANGED = "default-changed"
    DIVERGED_DATA = "diverged-data"
    SET_ASIDE_NOT_COMPARED = "set-aside-not-compared"
    FOUNDING_FAILED = "founding-failed"
    MEMBER_DOWN = "member-down"
    MEMBER_PORT_TAKEN = "member-port-taken"
    MEMBERS_DIFFER = "members-differ"
    TABLES_NOT_REPLICATED = "tables-not-replicated"
    TOO_MANY_CONNECTIONS = "too-many-connections"
    EVENTS_NOT_RUNNING = "events-not-running"
    NO_WRITER = "no-writer"
    BACKUP_FAILED = "backup-failed"
    BACKUPS_FAILING = "backups-failing"
    MOMENT_BEHIND_GAP = "moment-behind-gap"
    MOMENT_OUTSIDE = "moment-outside"
    RESTIC_NOT_HERE = "restic-not-here"
    REPOSITORY_FAILED = "repository-failed"
    REPOSITORY_LOCKED = "repository-locked"
    REPOSITORY_NOT_THERE = "repository-not-there"
    REPOSITORY_PASSWORD = "repository-password"  # noqa: S105 - a code, not a secret
    REPLAY_FAILED = "replay-failed"
    RESTORE_NO_ROOM = "restore-no-room"
    SNAPSHOT_DAMAGED = "snapshot-damaged"
    SNAPSHOT_OF_ANOTHER = "snapshot-of-another"
    SNAPSHOT_OF_ANOTHER_SERIES = "snapshot-of-another-series"
    SNAPSHOT_UNKNOWN = "snapshot-unknown"
    SECOND_WRITER = "second-writer"
    STANDBY_CANNOT_READ = "standby-cannot-read"
    STANDBY_DIFFERS = "standby-differs"
    STANDBY_DIVERGED = "standby-diverged"
    STANDBY_FENCED = "standby-fenced"
    STANDBY_LAGS = "standby-lags"
    STANDBY_NOT_COMPARED = "standby-not-compared"
    STANDBY_NOT_SEEDED = "standby-not-seeded"
    STANDBY_OF_NOTHING = "standby-of-nothing"
    SUBNET_TAKEN = "subnet-taken"
    SWITCHOVER_BLOCKED = "switchover-blocked"
    WRITER_NOT_SYNCED = "writer-not-synced"

    # Problems that only `swarmbook status` reports
    OPERATION_POSTPONED = "operation-postponed"
    RECORDS_NOT_CHECKED = "records-not-checked"
    SCALE_UNFINISHED = "scale-unfinished"
    ENGINE_UNRESPONSIVE = "engine-unresponsive"
    SWARM_NO_LEADER = "swarm-no-leader"
    SWARM_INACTIVE = "swarm-inactive"
    SWARM_NODE_DOWN = "swarm-node-down"
    NODE_DRAINED = "node-drained"
    CONSUL_NO_LEADER = "consul-no-leader"
    CONSUL_AGENT_FAILING = "consul-agent-failing"
    SERVICE_MISSING = "service-missing"
    MEMBER_IMPAIRED = "member-impaired"
    SETTINGS_DIFFER = "settings-differ"
    NAMES_NOT_CHECKED = "names-not-checked"
    READ_ONLY = "read-only"
    MIGRATION_COPY_UNFINISHED = "migration-copy-unfinished"
    MIGRATION_BACK_UNFINISHED = "migration-back-unfinished"
    MIGRATION_MOVED_BACK = "migration-moved-back"


#: Failures that leave the cluster working, and that only the user can repair. The run fails, but later notebooks still run.
NON_BLOCKING_CODES = frozenset(
    {
        Code.DIVERGED_DATA,
        Code.STANDBY_DIFFERS,
        Code.TABLES_NOT_REPLICATED,
        Code.CACHED_SEQUENCE,
        Code.REFUSED_PROGRAM,
        Code.REFUSED_GRANT,
        Code.ZONED_COLUMN,
        Code.UNSAFE_HISTORY,
    }
)
