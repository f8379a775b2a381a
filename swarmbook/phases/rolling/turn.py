"""Restart one node's member, engine or system."""

import contextlib
from collections.abc import Callable, Mapping
from functools import partial

from swarmbook.base.errors import HostUnreachable, WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.endpoint.switch import move_writer_off
from swarmbook.components.engine.api import ping_api
from swarmbook.components.engine.probe import ENGINE, TASKS
from swarmbook.components.engine.restart import is_healthy, restart
from swarmbook.components.galera.liveness import liveness_probe
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.transfers import TransferProgress
from swarmbook.components.health_gate import available_manager
from swarmbook.components.host.distros import OS_RELEASE, Family, family_of, read_os_release
from swarmbook.components.host.esp import incompatible_engines
from swarmbook.components.host.readiness import run_package_command
from swarmbook.components.swarm.autolock import refresh_unlock_key, unlock_manager
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.model.change import Action
from swarmbook.providers import provider_for
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, number, word

#: Probes an ID that changes at each boot. The ID includes the start time of process 1, because restarting a container
#: does not change the kernel's boot ID.
_BOOT_ID: Probe[str] = Probe(
    sh("{ cat /proc/sys/kernel/random/boot_id; cut -d' ' -f22 /proc/1/stat; } | as boot"),
    lambda facts: f"{word(facts['boot'][0])} {number(facts['boot'][1])}",
)
_OS_RELEASE_PROBE: Probe[Mapping[str, str]] = Probe(OS_RELEASE, lambda facts: read_os_release(facts["os"]))
_ENGINE_ACTIVE: Probe[bool] = Probe(
    sh("systemctl is-active -q docker.service && echo yes | as up || : | as up"), lambda facts: any(facts["up"])
)
#: Tells whether the swarm has an encrypted overlay. The probe must run on a manager.
_HAS_ENCRYPTED_OVERLAY: Probe[bool] = Probe(
    sh(
        "docker network ls -q --filter driver=overlay | xargs -r docker network inspect -f '{{json .Options}}' | as options"
    ),
    lambda facts: any('"encrypted"' in options for options in facts["options"]),
)


def _wait(
    book: Book, what: str, check: Callable[[], tuple[bool, str]], where: str, next: str, *, rejoins: bool = False
) -> None:
    timeout_s = book.params.wait_timeout
    progress = TransferProgress(book) if rejoins else None
    wait_for(what, check, timeout_s=timeout_s, where=where, next=next, first_s=0.2, slowest_s=0.5, progress=progress)


def restart_member(book: Book, name: str) -> None:
    """Replace a member's container through the swarm, and wait until the new member is Synced."""
    host = book.fleet[name]
    service = service_name(book.params, name)
    liveness = liveness_probe(service)
    before = host.ask(liveness, quiet=True).container
    run_update(
        book.fleet[available_manager(book, name)],
        sh("docker service update --detach --force @{service} >/dev/null", service=service),
    )

    def is_synced_again() -> tuple[bool, str]:
        now = host.ask(liveness, quiet=True)
        return now.container != before and now.synced, now.state

    what = f"the member on {name} is Synced again"
    _wait(book, what, check=is_synced_again, where=name, next=f"swarmbook ssh {name} docker ps -a", rejoins=True)


def restart_engine(book: Book, name: str) -> None:
    """Stop a node's tasks cleanly, restart its engine, and wait until the tasks run again."""
    host = book.fleet[name]
    move_writer_off(book, name)
    restart(book, host, host.ask(ENGINE, quiet=True), TransferProgress(book))


def update_and_reboot(book: Book, name: str) -> None:
    """Drain a node, update its packages, reboot it, and reactivate it."""
    host = book.fleet[name]
    family = family_of(name, host.ask(_OS_RELEASE_PROBE, quiet=True))
    run_package_command(host, family.refresh, book.params.wait_timeout)
    _refuse_incompatible_engine(book, host, family)
    healthy_before = {task: status for task, status in host.ask(TASKS, quiet=True).items() if is_healthy(status)}
    refresh_unlock_key(book, name)
    move_writer_off(book, name)
    _set_availability(book, name, "drain")
    _wait(
        book,
        what=f"{name} is drained",
        check=lambda: (not (left := host.ask(TASKS, quiet=True)), "; ".join(left)),
        where=name,
        next=f"swarmbook ssh {name} docker ps",
    )
    run_package_command(host, family.upgrade, book.params.wait_timeout)
    _reboot(book, host)
    reactivate(book, name)

    def tasks_healthy() -> tuple[bool, str]:
        now = host.ask(TASKS, quiet=True)
        unhealthy = [task for task in sorted(healthy_before) if not is_healthy(now.get(task, ""))]
        return not unhealthy, "; ".join(f"{task}: {now.get(task, 'not started')}" for task in unhealthy)

    what = f"the tasks on {name} are running again"
    _wait(book, what, check=tasks_healthy, where=name, next=f"swarmbook ssh {name} docker ps -a", rejoins=True)


def _engine_upgrade_probe(family: Family) -> Probe[str]:
    """Build a probe for the engine version that a system upgrade would install; empty if the engine is unchanged."""
    script = sh("{ @!{ask}; } | as version", ask=family.engine_upgrade)
    return Probe(script, lambda facts: word("".join(facts["version"][:1])))


def _refuse_incompatible_engine(book: Book, host: Host, family: Family) -> None:
    """Refuse an engine upgrade that would cut a node off from an encrypted overlay."""
    upgrade = host.ask(_engine_upgrade_probe(family))
    if not upgrade:
        return
    manager = available_manager(book, host.name)
    versions = {node.name: node.engine for node in book.engine(manager).swarm_nodes() if node.name in book.params.nodes}
    conflict = incompatible_engines({**versions, host.name: upgrade})
    if conflict and not incompatible_engines(versions) and book.fleet[manager].ask(_HAS_ENCRYPTED_OVERLAY):
        raise WorldError(
            f"upgrading Docker on {host.name} alone would cut it off from the encrypted overlay; the node was not changed",
            where=host.name,
            wanted="compatible Docker versions on all nodes during the upgrade",
            seen=conflict,
            next="hold the engine's package on every node (apt-mark hold, or dnf versionlock) and run again. "
            "Upgrade Docker on all nodes together, during planned downtime",
        )


def unlock_restarted_managers(book: Book) -> None:
    """Wait for the managers' engines and unlock them. An interrupted change can leave one starting or locked."""
    for name in book.params.managers():
        _wait(
            book,
            what=f"the Docker API on {name} responds",
            check=partial(ping_api, book, name),
            where=name,
            next="swarmbook run PARAMS --only 03",
        )
        unlock_manager(book, name)


def reactivate(book: Book, name: str) -> None:
    """Reactivate a drained node."""
    _set_availability(book, name, "active")


def _set_availability(book: Book, name: str, availability: str) -> None:
    run_update(
        book.fleet[available_manager(book, name)],
        sh(
            "docker node update --availability @{word} $(docker node ls -q --filter @{filter}) >/dev/null",
            word=availability,
            filter=f"node.label=name={name}",
        ),
    )


def _reboot(book: Book, host: Host) -> None:
    """Reboot a machine, and wait until it has a new boot ID and its engine is running."""
    before = host.ask(_BOOT_ID, quiet=True)
    with contextlib.suppress(WorldError):  # the connection may drop before the command returns
        host.run(sh("systemctl reboot"), check=False)
    provider = provider_for(book)

    def start_if_down() -> str:
        """Start the machine if it stays off after the reboot command, as a lab container does.

        Return the provider's error, if any.
        """
        try:
            found = provider.plan([host.name], provider.machines())
        except WorldError as error:
            # The machine is still stopping, or the provider is unavailable. The machine may come back anyway.
            return f"; provider error: {error.seen or error.what}"
        if down := [change for change in found if change.action is Action.START_MACHINE]:
            provider.provision(down)
        return ""

    def has_rebooted() -> tuple[bool, str]:
        host.close()
        problem = "" if provider.name == "generic" else start_if_down()  # swarmbook never starts the user's own hosts
        try:
            return host.ask(_BOOT_ID, quiet=True) != before and host.ask(
                _ENGINE_ACTIVE, quiet=True
            ), f"Docker is not running yet{problem}"
        except HostUnreachable as error:
            return False, f"{error.seen or error.what}{problem}"
        except WorldError as error:
            return False, f"{error.what}{problem}"

    _wait(
        book,
        what=f"{host.name} has rebooted",
        check=has_rebooted,
        where=host.name,
        next="check the machine's console; then: swarmbook status PARAMS",
    )
    unlock_manager(book, host.name)


#: The operation on one node, for each kind of rolling change.
NODE_OPERATIONS: Mapping[str, Callable[[Book, str], None]] = {
    "members": restart_member,
    "engines": restart_engine,
    "system": update_and_reboot,
}
