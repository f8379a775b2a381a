"""The states of machines, engines, the swarm, Consul and Galera members."""

from enum import StrEnum
from typing import Self


class _ReportedState(StrEnum):
    """A state that a host reports. An unrecognized value becomes ``UNKNOWN``."""

    @classmethod
    def read(cls, text: str) -> Self:
        """Parse a state that a host reported.

        Example:
            >>> EngineState.read("active")
            <EngineState.ACTIVE: 'active'>
        """
        try:
            return cls(text.strip())
        except ValueError:
            return cls("unknown")


class MachineState(_ReportedState):
    """A machine's state, as its provider reports it."""

    RUNNING = "running"
    KEYLESS = "running without our key"
    UNTAGGED = "running without its tags"
    COMING_UP = "coming up"
    HALTED = "halted"
    UNRESPONSIVE = "no answer"
    ABSENT = "absent"
    # The states below apply only to lab machines, which are containers.
    CREATED = "created"
    RESTARTING = "restarting"
    REMOVING = "removing"
    PAUSED = "paused"
    EXITED = "exited"
    DEAD = "dead"
    UNKNOWN = "unknown"


class EngineState(_ReportedState):
    """The systemd state of ``docker.service``."""

    ACTIVE = "active"
    ACTIVATING = "activating"
    RELOADING = "reloading"
    DEACTIVATING = "deactivating"
    INACTIVE = "inactive"
    FAILED = "failed"
    UNKNOWN = "unknown"


class OriginalEngineState(StrEnum):
    """An engine's state before swarmbook configured it. The values are stored in a record on the node."""

    ABSENT = "absent"
    STOPPED = "stopped"  # stopped, without containers, volumes or images
    HELD = "held"  # stopped, but with containers, volumes or images
    RUNNING = "running"

    @property
    def is_absent_or_empty(self) -> bool:
        """Whether the engine was absent or empty, which means that swarmbook created everything that it now holds."""
        return self in (OriginalEngineState.ABSENT, OriginalEngineState.STOPPED)


class SwarmState(_ReportedState):
    """An engine's swarm state; ``NONE`` if the engine does not respond."""

    ACTIVE = "active"
    PENDING = "pending"
    INACTIVE = "inactive"
    ERROR = "error"
    LOCKED = "locked"
    NONE = "none"
    UNKNOWN = "unknown"


class Role(StrEnum):
    """A node's role in its swarm."""

    MANAGER = "manager"
    WORKER = "worker"


class ContainerState(_ReportedState):
    """A container's state; ``NONE`` if the container does not exist."""

    RUNNING = "running"
    CREATED = "created"
    RESTARTING = "restarting"
    REMOVING = "removing"
    PAUSED = "paused"
    EXITED = "exited"
    DEAD = "dead"
    NONE = "none"
    UNKNOWN = "unknown"


class ConsulRole(StrEnum):
    """The role of a node's Consul agent."""

    SERVER = "server"
    CLIENT = "client"


class GaleraState(_ReportedState):
    """A member's ``wsrep_local_state_comment``, or an inferred state if the member does not respond."""

    SYNCED = "Synced"
    DONOR = "Donor"
    JOINED = "Joined"
    JOINING = "Joining"
    INITIALIZED = "Initialized"
    INCONSISTENT = "Inconsistent"
    STARTING = "starting"
    ABSENT = "no member"
    NOT_WANTED = "no member wanted"
    UNKNOWN = "unknown"

    @classmethod
    def read(cls, text: str) -> GaleraState:
        """Parse the state that a member reports.

        Galera uses both long forms (``Joining: receiving State Transfer``) and short forms (``Joiner``).
        """
        word = text.strip().lower()
        prefixes = {"synced": cls.SYNCED, "donor": cls.DONOR, "joined": cls.JOINED, "join": cls.JOINING}
        prefixes |= {"initialized": cls.INITIALIZED, "inconsistent": cls.INCONSISTENT}
        return next((state for prefix, state in prefixes.items() if word.startswith(prefix)), cls.UNKNOWN)


class ClusterStatus(_ReportedState):
    """Whether a member is in the primary component (``wsrep_cluster_status``)."""

    PRIMARY = "Primary"
    NON_PRIMARY = "non-Primary"
    DISCONNECTED = "Disconnected"
    UNKNOWN = "unknown"
