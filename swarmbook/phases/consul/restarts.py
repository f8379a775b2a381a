"""Restart the agents whose files have changed, without costing Raft its quorum."""

from collections.abc import Mapping, Sequence

from swarmbook.book.book import Book
from swarmbook.components.consul.agents import wait_for_agents, wait_for_container, wait_for_updates
from swarmbook.components.consul.api import api
from swarmbook.components.consul.config import FOLDER, OUTDATED_CONTAINER, STACK
from swarmbook.components.consul.probe import node_probe
from swarmbook.components.preconditions import require_swarm
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host

#: Notes that the running agent has outdated files, so that the next run restarts it if this run is interrupted.
MARK_OUTDATED = sh(
    "mkdir -p @{folder} && docker ps -q --filter @{stack} > @{marker}",
    folder=FOLDER,
    stack=f"label=com.docker.stack.namespace={STACK}",
    marker=f"{FOLDER}/{OUTDATED_CONTAINER}",
)


def restart_agents(book: Book, services: Mapping[str, str], servers: Sequence[str], *, had_leader: bool) -> None:
    """Restart the agents in ``services``, which maps nodes to service names.

    Agents that are cut off restart first, because they may need their new files to join. The others restart one at a
    time, each after all servers have their votes.
    """
    if not services:
        return
    leaders = {name: api(book, name).leader() for name in {*services, *servers}}
    is_electing = had_leader and not any(leaders.values())
    cut_off = [] if is_electing else [name for name in services if not leaders[name]]
    book.fleet.each(lambda host: _restart_if_outdated(book, host, services[host.name]), cut_off)
    # An interrupted run may have left the swarm replacing the agents.
    manager = require_swarm(book)
    deployed = book.engine(manager).stack_services(STACK).values()
    wait_for_updates(book, manager, [service.name for service in deployed if service.update == "updating"])
    for name, service in services.items():
        if name not in cut_off:
            wait_for_agents(book, {server: api(book, server) for server in servers})
            _restart_if_outdated(book, book.fleet[name], service)


def _restart_if_outdated(book: Book, host: Host, service: str) -> None:
    if not host.ask(node_probe(), quiet=True).needs_restart:
        return  # the update of its service has restarted it
    select = f"label=com.docker.swarm.service.name={service}"
    host.run(sh("docker rm -f $(docker ps -q --filter @{select})", select=select))
    # Wait for the container itself, because the other agents report a stopped agent as alive for a while.
    wait_for_container(book, host, service)
