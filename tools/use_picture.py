"""Draw docs/use.svg, the failover chart: an application during a killed writer and a planned switchover.

Usage: python tools/use_picture.py PARAMS     (a running lab)

It injects the faults, verifies the acknowledged commits on every member, and prints the figures. Nothing else should
run meanwhile.
"""

import sys
import threading
from collections.abc import Callable
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.endpoint.switch import switch_writer
from swarmbook.components.galera.members import docker_ps_command, member_name, service_name
from swarmbook.components.workload.folder import workload_lock
from swarmbook.components.workload.run import draw_workload, drop_tables, figures_table, run_workload, verify_journals
from swarmbook.params import load_params
from swarmbook.ssh.commands import sh
from swarmbook.workload.tally import Counters

FILE = Path(__file__).resolve().parents[1] / "docs" / "use.svg"
#: Seconds from the start until the writer is killed.
KILL_AT_S = 12.0
#: Seconds from the start until the switchover.
SWITCH_AT_S = 28.0
#: Seconds from the start until the application stops.
END_AT_S = 40.0


def main(path: str) -> int:
    """Run the application, inject the faults, and draw the picture. Return 1 if anything failed."""
    book = Book("", load_params(path))
    params, events = book.params, list[tuple[float, str]]()
    node_of = {member_name(params, node): node for node in params.members()}
    first = node_of[current_writer(book)]

    def kill() -> None:
        service = service_name(params, first)
        book.fleet[first].run(sh("docker kill $(@!{running} -q | head -n 1)", running=docker_ps_command(service)))

    def switch_over() -> None:
        now = node_of[current_writer(book)]
        switch_writer(book, next(node for node in params.members() if node not in (first, now)))

    todo = [(SWITCH_AT_S, "planned switchover", switch_over), (KILL_AT_S, "writer killed", kill)]
    threads: list[threading.Thread] = []
    failed: list[SwarmbookError] = []

    def inject(act: Callable[[], None]) -> None:
        try:
            act()
        except SwarmbookError as error:
            failed.append(error)

    def on_progress(counters: Counters) -> None:
        if todo and counters.seconds >= todo[-1][0]:
            _, what, act = todo.pop()
            events.append((counters.seconds, what))
            threads.append(threading.Thread(target=inject, args=(act,)))
            threads[-1].start()

    try:
        with workload_lock(book.cluster.name):
            ran = run_workload(book, END_AT_S, on_progress, stoppable=False)
            for thread in threads:
                thread.join()
            checks = verify_journals(book, ran.folder)
            drop_tables(book)
    finally:
        book.close()
    description = ", ".join(f"{what} at {at:.0f} s" for at, what in events)
    title = f"Failover under load: {description}"
    FILE.write_text(draw_workload(ran.counters, title=title) + "\n", encoding="utf-8")
    for error in failed:
        print(error)
    print(f"{figures_table(ran.figures).to_text()}\n\n{checks.to_text()}\n\n{FILE}")
    return 1 if checks.failed or failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
