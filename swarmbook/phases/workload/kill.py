"""Kill a lab's writer while the workload runs."""

from swarmbook.base.errors import OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.display import LivePicture, display
from swarmbook.book.result import StepResult
from swarmbook.book.step import look
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.galera.agents import ask_agents
from swarmbook.components.galera.members import docker_ps_command, member_name, service_name
from swarmbook.components.preconditions import require_fault_permission
from swarmbook.components.workload.folder import workload_lock
from swarmbook.components.workload.run import draw_workload, run_workload
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, CheckTable
from swarmbook.phases.workload.step import prove
from swarmbook.ssh.commands import main_command, sh
from swarmbook.workload.figures import Figures
from swarmbook.workload.tally import Counters

_BEFORE_KILL_S = 5.0
_AFTER_KILL_S = 20.0


def kill_writer(book: Book) -> StepResult | None:
    """Kill the writer's container under load, chart the failover, and check every acknowledged commit.

    A headless run skips this function.

    Raises:
        UsageError: The cluster is not a lab, or the project requires a second approver.
        OutOfOrder: There is no endpoint or writer, a member is not Synced, or there is only one member.
        LockHeld: Another workload is running.
    """
    if not book.interactive:
        display({"text/plain": "This cell kills the writer only in an interactive session."}, raw=True)
        return None
    require_fault_permission(book, "kills the writer")
    return _run_failover(book)


def _healthy_writer(book: Book) -> str:
    """Return the writer's node, provided that every member is Synced and another member can take over."""
    members = book.params.members()
    writer = current_writer(book)
    agents = ask_agents(book, require_all=False)
    synced = [node for node, agent in agents.items() if agent.state == "Synced"]
    if not writer or len(members) < 2 or set(synced) != set(members):
        raise OutOfOrder(
            "the cluster is not ready for a failover; the writer was not killed",
            where=f"cluster {book.cluster.name}",
            wanted="a writer, and two or more members that are all Synced",
            seen=f"writer: {writer or 'none'}; {len(synced)} of {len(members)} members Synced",
            next="swarmbook status PARAMS",
        )
    return next(node for node in members if member_name(book.params, node) == writer)


class _Failover:
    """Follows the workload's progress, and kills the writer once."""

    def __init__(self, book: Book) -> None:
        self._book = book
        self._killed_at_s = 0.0
        self.chart = LivePicture()
        #: The node whose member was killed.
        self.node = ""
        #: Whether a commit was acknowledged long after the kill, when it can no longer have been in progress.
        self.resumed = False

    def on_progress(self, counters: Counters) -> None:
        self.chart.show(draw_workload(counters), "live workload chart")
        if not counters.commits:
            return
        last_commit_s = counters.commits[-1].elapsed_s
        if self.node:
            self.resumed = last_commit_s >= self._killed_at_s + _AFTER_KILL_S
        elif last_commit_s >= _BEFORE_KILL_S:
            self._kill()
            self._killed_at_s = counters.seconds

    def _kill(self) -> None:
        # Ask again, because the writer or a member's state may have changed since the start.
        node = _healthy_writer(self._book)
        running = docker_ps_command(service_name(self._book.params, node))
        self._book.announce(Change(node, Action.FAULT, details=["container of the writer killed"]))
        kill = sh("docker kill $(@!{running} -q)", running=running)
        self._book.fleet[node].run(main_command(kill, is_emphasized=True))
        self.node = node

    def checks(self, figures: Figures) -> list[Check]:
        killed = member_name(self._book.params, self.node) if self.node else "none"
        commits = "resumed" if self.resumed else "not resumed"
        writers = ", then ".join(member for _, member in figures.writers)
        return [
            Check("lab", "killed member", wanted="the writer", seen=killed, ok=bool(self.node)),
            Check("application", "commits after the kill", wanted="resumed", seen=commits, ok=self.resumed),
            Check("application", "longest time without a commit", wanted="-", seen=f"{figures.gap_s:.1f} s", ok=True),
            Check("application", "writers", wanted="-", seen=writers, ok=True),
        ]


@look(sentence="The failover test has finished.", hosts=lambda book: len(book.params.members()))
def _run_failover(book: Book) -> CheckTable:
    _healthy_writer(book)
    failover = _Failover(book)
    limit_s = _BEFORE_KILL_S + _AFTER_KILL_S + book.params.wait_timeout
    with workload_lock(book.cluster.name):
        ran = run_workload(book, limit_s, failover.on_progress, stoppable=False, enough=lambda: failover.resumed)
    failover.chart.show(draw_workload(ran.counters), "the application's load during the failover")
    verified = prove.work(book)
    assert isinstance(verified, CheckTable)
    return CheckTable([*failover.checks(ran.figures), *verified.checks])
