"""Silence notifications during planned work.

A silence is published as a metric on every node, and triggers Alertmanager's inhibit rules. Alertmanager's built-in
silences are not used, because they are lost when it moves to another node, as in a rolling restart.
"""

import contextlib
import time
from collections.abc import Iterator

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.images.pins import current_tag
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host

#: Alertmanager's rules for the alerts that each scope silences. No scope includes the heartbeat.
INHIBIT_RULES = [
    {
        "source_matchers": ["severity=silence", "scope=manual"],
        "target_matchers": ['severity=~"page|ticket"', 'alertname!~"AlertDeliveryFailing|TestAlert"'],
    },
    # These alerts are silenced only for the restarting node, so that they report a second failure.
    {
        "source_matchers": ["severity=silence", "scope=restart"],
        "target_matchers": ['alertname=~"Galera(MemberDown|MemberLagging|NotPrimary)|TargetDown"'],
        "equal": ["node"],
    },
    # These alerts do not name the node that causes them.
    {
        "source_matchers": ["severity=silence", "scope=restart"],
        "target_matchers": ['alertname=~"Galera(SizeBelowWanted|FlowControl)|SwarmManagersLost"'],
    },
    # One exporter serves all members, and may run on the restarting node.
    {
        "source_matchers": ["severity=silence", "scope=restart"],
        "target_matchers": ["alertname=TargetDown", "job=mysqld"],
    },
]
_FOLDER = "/etc/swarmbook/metrics"
#: Seconds that a silence continues after a restart, so that Prometheus can scrape the recovered services.
_SETTLE_S = 30


def silence(book: Book, scope: str, seconds: int, restarting: str = "") -> list[str]:
    """Silence a scope's alerts for some seconds, replacing any earlier silence.

    Each ``restarting`` node has a separate silence. Return the nodes that could not store the silence.
    """
    labels = f'{{scope="{scope}",restarting="{restarting}"}}'
    name = f"{scope}-{restarting}" if restarting else scope
    script = sh(
        "{ echo @{start}; echo @{end} $(($(date +%s) + @{seconds})); } > @{file}.new"
        " && chmod 644 @{file}.new && mv @{file}.new @{file}",
        # The start identifies the newest copy, so it must not depend on the nodes' clocks.
        start=f"swarmbook_silence_start_seconds{labels} {time.time():.3f}",
        end=f"swarmbook_silence_end_seconds{labels}",
        seconds=seconds,
        file=f"{_FOLDER}/silence-{name}.prom",
    )

    def store(host: Host) -> bool:
        with contextlib.suppress(SwarmbookError):
            return host.run(script, check=False, quiet=True).ok
        return False

    return [node for node, stored in book.fleet.each(store).items() if not stored]


@contextlib.contextmanager
def planned_restart(book: Book, node: str) -> Iterator[None]:
    """Silence the alerts that one node's restart causes. The silence ends at once if the restart fails."""
    if not current_tag(book.cluster.folder, "prometheus"):
        yield
        return
    silence(book, "restart", 3 * book.params.wait_timeout, restarting=node)
    try:
        yield
    except SwarmbookError:
        silence(book, "restart", 0, restarting=node)
        raise
    silence(book, "restart", _SETTLE_S, restarting=node)
