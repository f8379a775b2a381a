"""Measure the progress of state transfers and upgrades, so that a wait lasts for as long as they advance."""

import re
import time
from collections import Counter
from dataclasses import dataclass

from swarmbook.agent.paths import DATA, RUN, SERVER_STATUS
from swarmbook.base.errors import WorldError
from swarmbook.base.text import describe_progress
from swarmbook.book.book import Book
from swarmbook.components.galera.members import (
    find_container,
    service_name,
)
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

#: The data size excludes the logs and the write-set cache, which an SST does not copy.
_MEASURE_TASKS = sh(
    "echo size $(du -sb --exclude=.sst --exclude='binlog.*' --exclude=galera.cache --exclude=ib_logfile0 @{data}); "
    "echo received $(du -sb @{data}/.sst); echo upgraded $(grep -c OK @{upgrade_log}); grep '\"progress\"' @{status}; "
    "echo tables $(find @{data} -maxdepth 2 -name '*.frm' | wc -l)",
    data=str(DATA),
    upgrade_log=str(RUN / "upgrade.log"),
    status=str(SERVER_STATUS),
)
_GALERA_PROGRESS = re.compile(r'"from": ([013]), "to": \d+, "total": (\d{1,19}), "done": (\d{1,19})')
#: The name and unit of the task that Galera reports in each of its states.
_GALERA_TASKS = {"0": ("scan of the write-set cache", "MB"), "1": ("IST", "events"), "3": ("catch-up", "events")}


@dataclass(frozen=True)
class Task:
    """A task that a member must finish before it serves. ``total`` is 0 if it is unknown."""

    name: str
    done: int
    total: int = 0
    unit: str = "MB"


@dataclass(frozen=True)
class MemberTasks:
    """The size of a member's data in bytes, and the tasks that it has begun."""

    size: int = 0
    tasks: tuple[Task, ...] = ()


def tasks_probe(service: str) -> Probe[MemberTasks]:
    """Build a probe for the tasks of a member's service. A member that is not running has none."""
    script = sh(
        '@!{container_lookup}; docker exec "$c" sh -c @{measure} 2>/dev/null | as tasks',
        container_lookup=find_container(service),
        measure=_MEASURE_TASKS,
    )
    return Probe(script, _parse_tasks)


def _parse_tasks(facts: Facts) -> MemberTasks:
    text = "\n".join(facts["tasks"])
    counts = Counter({name: number(value) for name, value in re.findall(r"^([a-z]+) (\d+)", text, re.MULTILINE)})
    tasks = [Task("SST", counts["received"]), Task("upgrade", counts["upgraded"], counts["tables"], "tables")]
    if found := _GALERA_PROGRESS.search(text):
        name, unit = _GALERA_TASKS[found[1]]
        tasks.append(Task(name, int(found[3]), int(found[2]), unit))
    return MemberTasks(counts["size"], tuple(task for task in tasks if task.done))


class TransferProgress:
    """Tracks the members' state transfers and upgrades. Pass an instance to ``wait_for`` as ``progress``.

    Only a new maximum counts as progress, so a transfer that keeps failing and starting over still times out.
    """

    def __init__(self, book: Book) -> None:
        self._book = book
        #: The time and amount of the first measurement, by node and task.
        self._first: dict[tuple[str, str], tuple[float, int]] = {}
        #: The highest amount measured so far, by node and task.
        self._highest: dict[tuple[str, str], int] = {}

    def __call__(self) -> str:
        """Describe the tasks that have advanced since the last call; empty if none has."""
        nodes = self._book.ready(self._book.params.members())
        members = self._book.fleet.each(self._measure, nodes)
        now = time.monotonic()
        size = max((member.size for member in members.values()), default=0)
        advanced = []
        for node, member in members.items():
            for task in member.tasks:
                if task.done > self._highest.get(key := (node, task.name), 0):
                    self._highest[key] = task.done
                    since, initial = self._first.setdefault(key, (now, task.done))
                    rate = (task.done - initial) / (now - since) if now > since else 0
                    total = size if task.name == "SST" else task.total
                    advanced.append(f"{task.name} on {node}: {describe_progress(task.done, total, rate, task.unit)}")
        return "; ".join(advanced)

    def _measure(self, host: Host) -> MemberTasks:
        try:
            return host.ask(tasks_probe(service_name(self._book.params, host.name)), timeout_s=20, quiet=True)
        except WorldError:  # Ignore a node that is down, because the caller's wait reports it.
            return MemberTasks()
