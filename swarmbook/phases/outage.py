"""Stop Docker on one node of a lab, and start it again. Notebook 08 does this only in an interactive session."""

from swarmbook.base.errors import OutOfOrder
from swarmbook.base.probe_cache import invalidate
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.book.query import all_parameters
from swarmbook.book.result import StepResult
from swarmbook.book.step import Look, look
from swarmbook.components.galera.liveness import probe_liveness
from swarmbook.components.galera.members import member_name
from swarmbook.components.health_gate import wait_until_healthy
from swarmbook.components.preconditions import require_fault_permission
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, equal
from swarmbook.ssh.commands import main_command, sh

__all__ = ["start_docker", "stop_docker"]


def stop_docker(book: Book) -> StepResult | None:
    """Stop Docker on the last member's node, and check that the other members keep serving.

    If they do not, or if the cell is interrupted, Docker is started again. A headless run skips this function.

    Raises:
        UsageError: The cluster is not a lab, or the project requires a second approver.
        OutOfOrder: A member is not Synced, or there is only one member.
    """
    return _run_interactively(book, _stop, "stops Docker")


def start_docker(book: Book) -> StepResult | None:
    """Start Docker on the last member's node, and wait until the whole cluster is healthy.

    A headless run skips this function.

    Raises:
        UsageError: The cluster is not a lab, or the project requires a second approver.
    """
    return _run_interactively(book, _start, "starts Docker")


def _run_interactively(book: Book, step: Look, action: str) -> StepResult | None:
    if not book.interactive:
        display({"text/plain": f"This cell {action} only in an interactive session."}, raw=True)
        return None
    require_fault_permission(book, action)
    with all_parameters(book):
        return step(book)


def _member_checks(book: Book, nodes: list[str]) -> list[Check]:
    """Check that the members on these nodes serve, and that they are the only members of the cluster."""
    checks = []
    for node, member in probe_liveness(book, nodes).items():
        name = member_name(book.params, node)
        checks += [
            Check(name, "serves clients", wanted="Synced", seen=member.state, ok=member.synced),
            equal(name, "members in the cluster", len(nodes), member.wsrep.size if member.wsrep else 0),
        ]
    return checks


def _describe_failures(checks: list[Check]) -> str:
    return "; ".join(f"{check.host}: {check.name}: {check.seen}" for check in checks if not check.ok)


def _wait_for_members(book: Book, nodes: list[str]) -> list[Check]:
    checks: list[Check] = []

    def serving() -> tuple[bool, str]:
        checks[:] = _member_checks(book, nodes)
        return all(check.ok for check in checks), _describe_failures(checks)

    what = f"the members on {', '.join(nodes)} form the cluster"
    wait_for(what, serving, timeout_s=book.params.wait_timeout, next="swarmbook status PARAMS", first_s=0.5)
    return checks


@look(hosts=1)
def _stop(book: Book) -> list[Check]:
    *others, node = members = list(book.params.members())
    failures = _describe_failures(_member_checks(book, members))
    if failures or not others:
        raise OutOfOrder(
            "the cluster cannot spare a node; Docker was not stopped",
            where=f"cluster {book.cluster.name}",
            wanted="two or more members that are all Synced",
            seen=failures or "one member",
            next="if you have already stopped Docker, run outage.start_docker(book); otherwise: swarmbook status PARAMS",
        )
    book.announce(Change(node, Action.FAULT, details=["Docker Engine stopped"]))
    try:
        book.fleet[node].run(main_command(sh("systemctl stop docker docker.socket")))
        invalidate()
        return _wait_for_members(book, others)
    except BaseException:
        _start_engine(book, node)
        raise


@look(sentence="Docker was already running.", hosts=1)
def _start(book: Book) -> list[Check]:
    members = list(book.params.members())
    node = members[-1]
    if not book.fleet[node].run(sh("systemctl is-active docker"), check=False, read_only=True).ok:
        _start_engine(book, node)
    checks = _wait_for_members(book, members)
    wait_until_healthy(book, f"cluster {book.cluster.name}")
    return checks


def _start_engine(book: Book, node: str) -> None:
    book.announce(Change(node, Action.END_FAULT, details=["Docker Engine started"]))
    book.fleet[node].run(main_command(sh("systemctl start docker")))
    invalidate()
