"""The checks that show which side of a migration accepts writes."""

from __future__ import annotations

from swarmbook.components.sql.target import Target
from swarmbook.model.checks import Check, equal
from swarmbook.phases.migrate.fence import plan_fence
from swarmbook.phases.migrate.progress import MigrationProgress
from swarmbook.phases.migrate.replication import replica_state
from swarmbook.phases.migrate.source import Source
from swarmbook.phases.migrate.way_back import follows_cluster, reverse_replication_obstacle


def _cluster_is_read_only(target: Target) -> Check:
    return equal("cluster", "writable members", 0, sum(not agent.read_only for agent in target.agents.values()))


def _while_replicating(target: Target) -> list[Check]:
    replica = target.agent.replica
    lag = f"{replica.seconds} s" if replica and replica.seconds is not None else "unknown"
    return [
        equal("cluster", "replication", "running", replica_state(target.server)),
        Check("cluster", "replication lag", "-", lag, ok=True),
        _cluster_is_read_only(target),
    ]


def _after_cutover(source: Source, target: Target, progress: MigrationProgress) -> list[Check]:
    # Ignore the cluster's own GTID domain, because a source with log_slave_updates also logs the cluster's
    # transactions.
    own_domain = f"{target.server.value('SELECT @@wsrep_gtid_domain_id')}-"
    final = progress.source_position.split(",")
    current = source.server.value("SELECT @@gtid_binlog_pos").split(",")
    later = [gtid for gtid in current if gtid not in final and not gtid.startswith(own_domain)]
    pause = "unknown" if progress.pause_s is None else f"{progress.pause_s:.2f} s"
    checks = [
        Check("cluster", "write pause", "-", pause, ok=True),
        equal("cluster", "read_only on the writer", 0, target.server.value("SELECT @@read_only")),
        equal("source", "read_only", "ON", source.variables["read_only"]),
        equal("source", "commits after the cutover", "none", ",".join(later) or "none"),
    ]
    if progress.fences:
        writers = ", ".join(plan_fence(source).names)
        checks.append(equal("source", "unlocked accounts and enabled events", "none", writers or "none"))
    if not reverse_replication_obstacle(source):
        checks.append(equal("source", "replication from the cluster", "running", replica_state(source.server)))
    return checks


def _after_going_back(source: Source, target: Target) -> list[Check]:
    return [
        _cluster_is_read_only(target),
        equal("source", "read_only", "OFF", source.variables["read_only"]),
        equal("source", "replication from the cluster", "removed", "set up" if follows_cluster(source) else "removed"),
    ]


def current_checks(source: Source, target: Target, progress: MigrationProgress) -> list[Check]:
    """Check the state that the last completed stage has left."""
    if progress.stage == "replicate":
        return _while_replicating(target)
    if progress.stage == "cutover":
        return _after_cutover(source, target, progress)
    if progress.stage == "back":
        return _after_going_back(source, target)
    return []
