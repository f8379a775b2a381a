"""Lock the nodes, so that only one run changes them at a time."""

import contextlib
import getpass
import hashlib
import socket
import threading
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from weakref import WeakKeyDictionary

from swarmbook.base.codes import Code
from swarmbook.base.errors import LockHeld
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.lease import LEASE_TIMEOUT_S, Lease
from swarmbook.state.cluster import Cluster

_EXPIRY_MARGIN_S = 30
#: Seconds for which a runbook keeps the locks after a step. For a short step, locking takes as long as the change.
_KEEP_S = 0.3


class _KeptLeases:
    """The leases of a finished step. They are released soon, unless the next step takes them first."""

    def __init__(self, leases: dict[str, Lease]) -> None:
        self._leases = leases
        self._lock = threading.Lock()
        self._timer = threading.Timer(_KEEP_S, self._release)
        self._timer.daemon = True
        self._timer.start()

    def take(self) -> dict[str, Lease]:
        """Return the leases that are still held."""
        self._timer.cancel()
        with self._lock:
            leases, self._leases = self._leases, {}
        return {name: lease for name, lease in leases.items() if lease.is_held}

    def _release(self) -> None:
        with self._lock:
            while self._leases:
                self._leases.popitem()[1].release()


_kept: WeakKeyDictionary[Book, _KeptLeases] = WeakKeyDictionary()


def _folder_id(cluster: Cluster) -> str:
    """Return an ID that distinguishes the cluster's folder from any copy of it, on any computer."""
    stat = cluster.folder.stat()
    identity = f"{uuid.getnode()} {socket.gethostname()} {stat.st_dev}:{stat.st_ino}"
    return hashlib.sha256(identity.encode()).hexdigest()[:16]


@contextlib.contextmanager
def lock_nodes(book: Book, what: str) -> Iterator[None]:
    """Lock the nodes that a step has probed, for as long as the step changes them.

    An earlier run from this cluster folder may have lost its connection and left a node locked. That run must have
    ended, because this run holds the folder's lock. In that case, this function waits for the node's lock to expire.

    ``what`` describes this run to any other run that finds a node locked.

    Raises:
        LockHeld: Another run holds a node's lock. The error names the run and its start time.
    """
    # Hosts outside a cluster are not locked, because a lock would require root and leave files on them.
    if book.standalone:
        yield
        return
    since = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    holder = f"{getpass.getuser()}@{socket.gethostname()}: {what}, since {since}"
    folder = _folder_id(book.cluster)
    held = _kept.pop(book).take() if book in _kept else {}
    hosts = {host.name: host for host in book.asked if host.name not in held}

    def acquire(host: Host) -> Lease:
        def try_lock() -> tuple[bool, str]:
            held[host.name] = lease = Lease(host, book.cluster.name, holder, folder)
            return not lease.lost, lease.holder or ""

        wait_for(
            f"{host.name} to release the lock of an earlier run",
            try_lock,
            timeout_s=LEASE_TIMEOUT_S + _EXPIRY_MARGIN_S,
            where=host.name,
            next="run it again",
            code=Code.LOCK_HELD,
        )
        return held[host.name]

    try:
        leases = fan_out(acquire, hosts, MAX_CONCURRENT_HOSTS)
        busy = {name: lease.holder for name, lease in leases.items() if lease.holder is not None}
        if busy:
            raise LockHeld(
                f"the cluster {book.cluster.name} is locked by a run from another computer or another copy of the cluster directory",
                where=", ".join(busy),
                wanted="no other run",
                seen="\n".join(dict.fromkeys(busy.values())),
                next="wait for that run to finish, then try again; the lock of a disconnected run expires after 90 s",
                code=Code.LOCK_HELD,
            )
        yield
        if book.notebook is not None and not book.interactive:
            _kept[book] = _KeptLeases(held)
            held = {}
    finally:
        fan_out(Lease.release, held, MAX_CONCURRENT_HOSTS)
