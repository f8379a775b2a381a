"""A reason for `swarmbook status` to fail, and the exit code and the text for a list of such reasons."""

from collections.abc import Sequence
from dataclasses import dataclass

from swarmbook.base.errors import CheckFailed


@dataclass(frozen=True)
class Problem:
    """One fault of a cluster, with its remedy.

    Args:
        code: The name of this kind of problem, for scripts.
        reason: What is wrong, in one or more lines.
        next: The command that leads to the repair, with its purpose.
        nodes: The affected nodes; empty if the problem concerns the whole cluster.
    """

    code: str
    reason: str
    next: str
    nodes: tuple[str, ...] = ()
    exit_code: int = CheckFailed.exit_code

    def __str__(self) -> str:
        return f"{self.reason}\n{self.next}"


def describe_nodes(heading: str, details: dict[str, str]) -> str:
    """Return a heading, followed by one indented line for each node."""
    return "\n".join([heading, *(f"  {node}: {detail}" for node, detail in details.items())])


def node_problems(code: str, heading: str, details: dict[str, str], next: str) -> list[Problem]:
    """Return one problem for all nodes in ``details``, or no problem if it is empty."""
    return [Problem(code, describe_nodes(heading, details), next, tuple(details))] if details else []


def exit_code_of(problems: Sequence[Problem]) -> int:
    """Return the highest exit code of the problems, or 0 if there are none."""
    return max((problem.exit_code for problem in problems), default=0)
