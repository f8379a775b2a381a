"""Restart an engine, and roll back its settings if it does not start."""

from collections.abc import Callable, Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.engine.api import ping_api
from swarmbook.components.engine.probe import TASKS, EngineState, Tasks
from swarmbook.components.engine.rollback import DISCARD_SAVED_SETTINGS, RESTORE_SETTINGS
from swarmbook.components.swarm.autolock import refresh_unlock_key, unlock_manager
from swarmbook.ssh.commands import main_command, sh
from swarmbook.ssh.hosts import Host


def restart(book: Book, host: Host, engine: EngineState, progress: Callable[[], str] | None = None) -> None:
    """Restart an engine, and wait until every task that was healthy on it is healthy again.

    Tasks that were already unhealthy, such as a member waiting for its peers, are not awaited, because a restart does
    not fix them. The swarm may move a task to another node. ``engine`` is the state before the restart.
    """
    before = _running_tasks(book)
    refresh_unlock_key(book, host.name)
    # Stop the containers first, so that each gets its own grace period. Otherwise the engine would kill them 15 s
    # into its shutdown.
    stop = sh("docker ps -q --filter label=com.docker.swarm.service.name | xargs -r docker stop >/dev/null")
    host.run(stop, check=False, timeout_s=book.params.wait_timeout)
    start_engine(book, host, engine)

    def tasks_recovered() -> tuple[bool, str]:
        pending = pending_tasks(host.name, before, _running_tasks(book))
        return not pending, "; ".join(pending)

    wait_for(
        f"the tasks on {host.name} are running again",
        tasks_recovered,
        timeout_s=book.params.wait_timeout,
        where=host.name,
        next=f"swarmbook ssh {host.name} docker ps -a",
        progress=progress,
    )


def _running_tasks(book: Book) -> Mapping[str, Tasks]:
    return book.fleet.each(lambda host: host.ask(TASKS, quiet=True))


def pending_tasks(node: str, before: Mapping[str, Tasks], now: Mapping[str, Tasks]) -> list[str]:
    """Describe the services that were healthy on a node, and are healthy neither there nor on a new node. Pure."""
    pending = []
    for service, status in sorted(before[node].items()):
        candidates = [node, *(other for other in now if service not in before[other])]
        if is_healthy(status) and not any(is_healthy(now[name].get(service, "")) for name in candidates):
            pending.append(f"{service}: {now[node].get(service, 'not started')}")
    return pending


def is_healthy(status: str) -> bool:
    """Tell whether a container status, such as ``Up 3 seconds (healthy)``, means running and healthy."""
    return status.startswith("Up") and "starting" not in status and "unhealthy" not in status


def start_engine(book: Book, host: Host, before: EngineState) -> None:
    """Start or restart an engine with the new settings.

    If the engine fails to start, its settings are rolled back. An engine that was running (see ``before``) is then
    started with the previous settings.

    Raises:
        EngineUnavailable: The engine does not start. The message states the result of the rollback.
    """
    result = host.run(_RESTART_SCRIPT, check=False, timeout_s=book.params.wait_timeout)
    if not result.ok:
        journal = sh(
            "journalctl -u docker.service -n 30 --no-pager -o cat | grep -iE 'fail|error|unable|invalid' | tail -n 5"
        )
        log = host.run(journal, check=False).stdout.strip() or result.stderr.strip()
        rolled_back = host.run(RESTORE_SETTINGS).stdout.strip() != ""
        after = "the configuration change was rolled back" if rolled_back else ""
        if before.active:
            retry = host.run(_RESTART_SCRIPT, check=False, timeout_s=book.params.wait_timeout)
            after += (
                ", and Docker is running with its previous configuration"
                if retry.ok
                else ", and Docker does not start with its previous configuration either"
            )
        raise start_error(host, after.lstrip(", "), log)
    host.run(DISCARD_SAVED_SETTINGS)
    wait_for(
        f"the Docker API on {host.name} responds",
        lambda: ping_api(book, host.name),
        timeout_s=book.params.wait_timeout,
        where=host.name,
        next=f"swarmbook ssh {host.name} journalctl -u docker -n 50; if the node is only slow, increase wait_timeout",
    )
    unlock_manager(book, host.name)


#: reset-failed clears systemd's start limit, which earlier failures may have reached.
_RESTART_SCRIPT = sh(
    "systemctl daemon-reload && systemctl reset-failed docker.service docker.socket 2>/dev/null; @!{restart}",
    restart=main_command(sh("systemctl restart docker.service"), is_emphasized=True),
)


def start_error(host: Host, after: str, log: str) -> EngineUnavailable:
    """Build the error for an engine that does not start. ``after`` describes the rollback, if there was one."""
    return EngineUnavailable(
        f"the Docker Engine on {host.name} does not start{f'; {after}' if after else ''}",
        where=f"{host.name}: systemctl restart docker",
        wanted="docker.service active",
        seen=log,
        next=f"swarmbook ssh {host.name} journalctl -u docker -n 50; after fixing the cause: swarmbook run PARAMS --from 03",
        code=Code.ENGINE_DOES_NOT_START,
    )
