"""Run work on all hosts of a cluster in parallel."""

import concurrent.futures
from collections.abc import Callable, Iterable, Iterator, Mapping

from swarmbook.base.errors import HostUnreachable, SwarmbookError
from swarmbook.base.external_errors import translate_errors
from swarmbook.model.node import Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh.hosts import DEFAULT_TIMEOUT_S, Host
from swarmbook.state.cluster import Cluster

#: The default limit on concurrent requests to one service, such as an engine's or a provider's API.
_DEFAULT_CONCURRENCY = 16
#: The maximum number of hosts that are worked on concurrently. It is high because each host is a separate server and
#: the threads only wait for the network. :mod:`swarmbook.ssh.hosts` separately limits the logins to a jump host.
MAX_CONCURRENT_HOSTS = 100


class Fleet:
    """A cluster's hosts, with bounded parallel execution that reports every error."""

    def __init__(
        self,
        cluster: Cluster,
        nodes: Iterable[Node],
        transcript: Transcript,
        read_only: Callable[[], bool] = lambda: False,
        timeout_s: float = DEFAULT_TIMEOUT_S,
    ) -> None:
        self.hosts: dict[str, Host] = {
            node.name: Host(node, cluster, transcript, read_only=read_only, timeout_s=timeout_s) for node in nodes
        }
        #: The names that were passed to :meth:`remove_hosts`.
        self.removed: set[str] = set()

    def __getitem__(self, name: str) -> Host:
        if name in self.removed:
            raise HostUnreachable(
                f"{name} is no longer used in this run, because it was unreachable or is being replaced",
                where=name,
                next="swarmbook status PARAMS",
            )
        return self.hosts[name]

    def __iter__(self) -> Iterator[Host]:
        return iter(self.hosts.values())

    def __len__(self) -> int:
        return len(self.hosts)

    def each[T](self, work: Callable[[Host], T], names: Iterable[str] | None = None) -> dict[str, T]:
        """Call a function for several hosts concurrently.

        Example:
            >>> book.fleet.each(lambda host: host.run(sh("uname -r")).stdout.strip())  # doctest: +SKIP
            {'sw1': '6.1.0-28-amd64', 'sw2': '6.1.0-28-amd64', 'sw3': '6.1.0-28-amd64'}

        Args:
            work: Called with each host.
            names: The hosts to use; all by default.

        Returns:
            Each host's result, in order.

        Raises:
            SwarmbookError: The first error, which also names the other hosts that failed.
        """
        chosen = [self[name] for name in (self.hosts if names is None else names)]
        return fan_out(work, {host.name: host for host in chosen}, MAX_CONCURRENT_HOSTS)

    def remove_hosts(self, names: Iterable[str]) -> None:
        """Close these hosts' connections and remove them from the fleet."""
        for name in names:
            self.removed.add(name)
            if (host := self.hosts.pop(name, None)) is not None:
                host.close()

    def close(self) -> None:
        """Close every connection."""
        for host in self:
            host.close()


def _call_translating_errors[K, T](work: Callable[[K], T], name: str, item: K) -> T:
    with translate_errors(where=name):
        return work(item)


def fan_out[K, T](work: Callable[[K], T], items: Mapping[str, K], at_once: int = _DEFAULT_CONCURRENCY) -> dict[str, T]:
    """Call ``work`` for each named item, up to ``at_once`` at a time. All calls finish before an error is raised.

    Example:
        >>> fan_out(len, {"sw1": "two", "sw2": "three"})
        {'sw1': 3, 'sw2': 5}

    Raises:
        SwarmbookError: The error of the first item that failed. Its ``where`` names the other failed items.
    """
    if not items:
        return {}
    with concurrent.futures.ThreadPoolExecutor(max_workers=min(at_once, len(items))) as pool:
        futures = {name: pool.submit(_call_translating_errors, work, name, item) for name, item in items.items()}
    # All futures are done, because leaving the ``with`` block waits for them.
    errors = {name: future.exception() for name, future in futures.items()}
    failed = {name: error for name, error in errors.items() if error}
    if failed:
        first = next(iter(failed.values()))
        if isinstance(first, SwarmbookError) and len(failed) > 1:
            others = ", ".join(list(failed)[1:])
            first.where = f"{first.where or next(iter(failed))}; also failed: {others}"
            further = [
                f"{name}: {getattr(error, 'what', None) or repr(error)}" for name, error in list(failed.items())[1:]
            ]
            first.seen = "\n".join([*filter(None, [first.seen]), *further])
        raise first
    return {name: future.result() for name, future in futures.items()}
