"""Silence notifications during planned work.

A silence is published as a metric on every node, and triggers Alertmanager's inhibit rules. Alertmanager's built-in
silences are not used, because they are lost when it moves to another node, as in a rolling restart.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.images.pins import current_tag
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host

#: The alerts that each scope silences, as Alertmanager's matchers. No scope includes the heartbeat.
SCOPES = {
    "manual": ['severity=~"page|ticket"', 'alertname!~"AlertDeliveryFailing|TestAlert"'],
    "restart": ['alertname=~"Galera(SizeBelowWanted|MemberDown|NotPrimary|FlowControl)|TargetDown|SwarmManagersLost"'],
}
_FOLDER = "/etc/swarmbook/metrics"
#: Seconds that a silence continues after a restart, so that Prometheus can scrape the recovered services.
_SETTLE_S = 30


def silence(book: Book, scope: str, seconds: int) -> list[str]:
    """Silence a scope's alerts for some seconds, replacing any earlier silence.

    Return the nodes that could not store the silence.
    """
    script = sh(
        "echo @{series} $(($(date +%s) + @{seconds})) > @{file}.new && chmod 644 @{file}.new && mv @{file}.new @{file}",
        series=f'swarmbook_silence_end_seconds{{scope="{scope}"}}',
        seconds=seconds,
        file=f"{_FOLDER}/silence-{scope}.prom",
    )

    def store(host: Host) -> bool:
        with contextlib.suppress(SwarmbookError):
            return host.run(script, check=False, quiet=True).ok
        return False

    return [node for node, stored in book.fleet.each(store).items() if not stored]


@contextlib.contextmanager
def planned_restart(book: Book) -> Iterator[None]:
    """Silence the alerts that one node's restart causes. The silence ends at once if the restart fails."""
    if not current_tag(book.cluster.folder, "prometheus"):
        yield
        return
    silence(book, "restart", 3 * book.params.wait_timeout)
    try:
        yield
    except SwarmbookError:
        silence(book, "restart", 0)
        raise
    silence(book, "restart", _SETTLE_S)
