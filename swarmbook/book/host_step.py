"""The base class of the short step forms, which do the same work on each of several hosts."""

import contextlib
import re
from collections.abc import Iterable, Iterator

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, UsageError
from swarmbook.base.text import truncate
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe

#: A line of the usage text or the advice that many programs print after an error.
_ADVICE = re.compile(r"\s|usage:|hint:|(\S+: )?(try|see|run|use|type) .*(--help|-h|\bhelp)\b", re.I)


class HostStep[State](Step[dict[str, State], object]):
    """A step that observes each host with one probe. ``hosts`` and ``root`` are as in :meth:`Book.run`."""

    def __init__(
        self,
        name: str,
        probe: Probe[State],
        *,
        probe_failure: str,
        hosts: str | Iterable[str] | None,
        root: bool | None,
    ) -> None:
        self._probe_failure = probe_failure
        self._hosts = None
        if hosts is not None:
            self._hosts = [hosts] if isinstance(hosts, str) else list(hosts)
            # Names must be unique in a plan, and a runbook may repeat a step for other hosts.
            name = f"{name} on {', '.join(self._hosts)}"
        self.name = name  # type: ignore[misc]
        self._probe = probe
        self._root = root

    def hosts(self, book: Book) -> int:
        return len(book.select_hosts(self._hosts))

    def observe(self, book: Book) -> dict[str, State]:
        def ask(host: Host) -> State:
            with cause_first(self._probe_failure, host):
                return host.ask(self._probe, root=self._root)

        return book.fleet.each(ask, book.select_hosts(self._hosts))


@contextlib.contextmanager
def cause_first(failure: str, host: Host) -> Iterator[None]:
    """Make a failed command's error start with its cause, and omit the script. The transcript has the script."""
    try:
        yield
    except CommandFailed as error:
        cause = error.what
        if error.code is Code.COMMAND_FAILED and error.seen:
            cause = truncate(_cause_in(error.seen), 300)
        raise CommandFailed(
            f"{failure}: {cause}",
            where=host.name,
            wanted=error.wanted,
            seen=error.seen,
            next=error.next,
            code=error.code,
        ) from None


def _cause_in(seen: str) -> str:
    """Return the last line of a failed command's error output that is not advice. ``seen`` starts with the exit code."""
    exit_code, *output = filter(str.strip, seen.splitlines())
    messages = [line for line in output if not _ADVICE.match(line)]
    if messages:
        return messages[-1]
    return output[0].strip() if output else exit_code


def argument_error(what: str, next: str) -> UsageError:
    """Build the error for a mistake in the call of a short step."""
    return UsageError(what, next=next, code=Code.NOTEBOOK_INVALID)
