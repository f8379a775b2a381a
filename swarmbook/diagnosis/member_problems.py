"""Judge the members of the database. This module does no I/O."""

from collections.abc import Collection

from swarmbook.base.codes import Code
from swarmbook.components.galera.lost_names import repair_command, repair_order
from swarmbook.diagnosis.member_settings import differing_settings
from swarmbook.diagnosis.problem import Problem, node_problems
from swarmbook.diagnosis.status import NO_WRITER, NodeStatus
from swarmbook.model.health import ClusterStatus, GaleraState
from swarmbook.params import Params


def outage_problems(rows: list[NodeStatus]) -> list[Problem]:
    """Explain why commits have stopped, or why the database is down."""
    problems = node_problems(
        Code.COMMITS_STALLED.value,
        "Commits have stopped.",
        {row.node: row.stall for row in rows if row.stall},
        f"For help: swarmbook explain {Code.COMMITS_STALLED}",
    )
    if not any(row.component is ClusterStatus.PRIMARY for row in rows):
        problems += node_problems(
            Code.NOBODY_SERVES.value,
            "The database is down. It resumes by itself once every member has reported and no commit can be lost.",
            {row.node: row.waiting or row.member for row in rows if row.waiting or row.component is not None},
            "Start the machine and the service of each missing member. To list the services: swarmbook ssh NODE docker service ls\n"
            "To compare the members, or to continue without one: swarmbook recover PARAMS",
        )
    # A member that could not be asked may be the writer.
    all_known = all(row.reachable and (row.writer_role or row.component is None) for row in rows)
    only_fenced = {row.writer_role for row in rows if row.writer_role} == {"fenced"}
    lacks_writer = (all_known and only_fenced) or any(row.impairment == NO_WRITER for row in rows)
    if lacks_writer and not any(problem.code == Code.NOBODY_SERVES.value for problem in problems):
        advice = f"An election takes a few seconds. If this persists: swarmbook explain {Code.NO_WRITER}"
        problems.append(Problem(Code.NO_WRITER.value, "No member accepts writes, because there is no writer.", advice))
    return problems


def member_problems(params: Params, rows: list[NodeStatus], explained: Collection[str]) -> list[Problem]:
    """Report each member's faults.

    Args:
        explained: The nodes on which another problem explains why the member does not serve.
    """
    rows = [row for row in rows if row.reachable]
    return [
        *_state_problems([row for row in rows if row.node in params.nodes and row.node not in explained]),
        *_impairment_problems(rows),
        *node_problems(
            Code.MEMBERS_DIFFER.value,
            "The members may hold different data.",
            {row.node: row.divergence for row in rows if row.divergence},
            f"To compare them: swarmbook verify PARAMS --deep\nFor help: swarmbook explain {Code.MEMBERS_DIFFER}",
        ),
        *_settings_problems(rows),
        *_name_problems(params, rows),
    ]


def _state_problems(rows: list[NodeStatus]) -> list[Problem]:
    absent = {row.node: row.member for row in rows if row.galera is GaleraState.ABSENT}
    unsynced = {row.node: row.waiting or row.member for row in rows if not row.serves and row.node not in absent}
    return [
        *node_problems(
            Code.MEMBER_DOWN.value, "These members are not running.", absent, "To start them: swarmbook run PARAMS"
        ),
        *node_problems(
            Code.MEMBERS_NOT_SYNCED.value,
            "These members are not Synced in the primary component.",
            unsynced,
            "To wait for them, and to see their progress: swarmbook run PARAMS\n"
            f"If they make no progress: swarmbook logs PARAMS {' '.join(unsynced)}",
        ),
    ]


def _impairment_problems(rows: list[NodeStatus]) -> list[Problem]:
    impaired = {row.node: row.impairment for row in rows if row.impairment not in ("", NO_WRITER)}
    return [
        *node_problems(
            Code.MEMBER_IMPAIRED.value,
            "These members are unhealthy.",
            impaired,
            f"If this persists, find the cause: swarmbook logs PARAMS {' '.join(impaired)}",
        ),
        *node_problems(
            Code.TOO_MANY_CONNECTIONS.value,
            "These members refuse new clients.",
            {row.node: "max_connections reached" for row in rows if row.full},
            f"For help: swarmbook explain {Code.TOO_MANY_CONNECTIONS}",
        ),
        *node_problems(
            Code.BINLOGS_PURGED.value,
            "These members are short of disk space. The archive and a standby may have a gap.",
            {row.node: "purged binary logs in the last hour, archived or not" for row in rows if row.logs_purged},
            f"To close the gap: swarmbook backup PARAMS\nFor help: swarmbook explain {Code.BINLOGS_PURGED}",
        ),
    ]


def _settings_problems(rows: list[NodeStatus]) -> list[Problem]:
    names = differing_settings([row.settings for row in rows if row.settings])
    if not names:
        return []
    reason = f"The members run with different settings: {', '.join(names)}."
    return [Problem(Code.SETTINGS_DIFFER.value, reason, "To apply the parameters to all members: swarmbook run PARAMS")]


def _name_problems(params: Params, rows: list[NodeStatus]) -> list[Problem]:
    unchecked = {row.node: "the lookup failed" for row in rows if row.names_unchecked}
    problems = node_problems(
        Code.NAMES_NOT_CHECKED.value,
        "The members' names could not be checked.",
        unchecked,
        f"If this persists, find the cause: swarmbook logs PARAMS {' '.join(unchecked)}",
    )
    if nodes := repair_order({row.node: row.name_lost_on for row in rows}):
        advice = [
            "On a manager, restart one member at a time, in this order:",
            *(f"  {repair_command(params, node)}" for node in nodes),
            f"For help: swarmbook explain {Code.NAME_LOST}",
        ]
        reason = "Docker has lost the name of a serving member."
        problems.append(Problem(Code.NAME_LOST.value, reason, "\n".join(advice), tuple(nodes)))
    return problems
