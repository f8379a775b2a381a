"""Choose among the repositories for a restore. No I/O.

A restore uses one repository, because each repository numbers its chains on its own.
"""

from collections.abc import Mapping
from datetime import datetime

from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import describe_gtid_range
from swarmbook.model.pitr import (
    LATEST,
    Coverage,
    Obstacle,
    RecoveryTarget,
    Refusal,
    RestorePlan,
    coverage_of,
    end_of_archive,
    latest_coverage,
)
from swarmbook.model.snapshots import Snapshot, select_snapshot

type Listings = Mapping[str, Contents]


def latest_backups(listings: Listings, owner: str) -> dict[str, Snapshot]:
    """Return the latest backup of each location that has one."""
    backups = {name: select_snapshot(contents.snapshots, LATEST, owner) for name, contents in listings.items()}
    return {name: backup for name, backup in backups.items() if backup}


def current_coverages(listings: Listings, owner: str) -> dict[str, Coverage]:
    """Return the coverages of the most recently active history, by location; empty if that history has no logs."""
    backups = latest_backups(listings, owner)
    coverages = {name: latest_coverage(listings[name].snapshots, listings[name].segments, owner) for name in backups}

    def last_activity(name: str) -> datetime:
        coverage = coverages[name]
        uploads = [segment.time for segment in coverage.segments] if coverage else []
        return max([backups[name].completed_at, *uploads])

    newest = max(backups, key=last_activity, default=None)
    if newest is None or coverages[newest] is None:
        return {}
    history = backups[newest].history
    return {name: coverage for name, coverage in coverages.items() if coverage and coverage.base.history == history}


def furthest(coverages: Mapping[str, Coverage]) -> str:
    """Return the location that restores the most commits, with the shortest replay."""
    return max(coverages, key=lambda name: (coverages[name].last, coverages[name].base.time, name))


def end_of_archives(listings: Listings, owner: str, committed: int = 0) -> tuple[str, str | Refusal]:
    """Return the location and the target that include every commit, or the reason why a restore cannot reach them.

    The history must have :func:`current_coverages`. ``committed`` is the members' last transaction number, if known.
    """
    coverages = current_coverages(listings, owner)
    # Under writes, any location can be ahead by chance. That includes the writer's, whose backup may be from before a
    # takeover or an upgrade. So of those that have every commit, use only the one with the newest backup.
    if complete := [name for name, coverage in coverages.items() if committed and coverage.last >= committed]:
        newest = max(complete, key=lambda name: (coverages[name].base.time, name))
        coverages = {newest: coverages[newest]}
    name = furthest(coverages)
    best = coverages[name]
    end = end_of_archive(listings[name].snapshots, listings[name].segments, owner)
    known = max(committed, *(coverage.end for coverage in coverages.values()))
    if isinstance(end, str) and best.last < known:
        return name, Refusal(Obstacle.GAP, best.latest, describe_gtid_range(best.source, (best.last + 1, known)))
    return name, end


def best_plan(
    plans: Mapping[str, RestorePlan | Refusal], target: RecoveryTarget, listings: Listings, owner: str
) -> str:
    """Return the location with the best plan for a target, or else with the refusal that offers the nearest point."""
    if target.source:
        # As within one repository, a GTID means the newest history that has a backup at or before it.
        bases = [
            (coverage.base.time, coverage.base.history, name)
            for name in plans
            for coverage in coverage_of(listings[name].snapshots, listings[name].segments, owner)
            if coverage.source == target.source
            and coverage.number <= target.number
            and coverage.base.history.startswith(target.history)
        ]
        if bases:
            plans = {name: plans[name] for _, history, name in bases if history == max(bases)[1]}
    usable = {name: plan for name, plan in plans.items() if isinstance(plan, RestorePlan)}
    if usable:
        return max(usable, key=lambda name: (usable[name].before is None, usable[name].base.time, name))
    refusals = {name: plan for name, plan in plans.items() if isinstance(plan, Refusal)}
    too_late = [name for name in refusals if refusals[name].obstacle not in (Obstacle.NO_BACKUP, Obstacle.NO_GTID)]
    # A refusal's nearest point starts with its time.
    if too_late:
        return max(too_late, key=lambda name: refusals[name].nearest)
    return min(refusals, key=lambda name: (not refusals[name].nearest, refusals[name].nearest))


def rolled_back_differently(listings: Listings, cluster_uuid: str) -> list[str]:
    """List the locations of a cluster UUID if they disagree on its rollbacks. A GTID is then ambiguous."""
    chains = {}
    for name, contents in listings.items():
        own = [max(backup.chain, 1) for backup in contents.snapshots if backup.cluster_uuid == cluster_uuid]
        own += [max(segment.chain, 1) for segment in contents.segments if segment.cluster_uuid == cluster_uuid]
        if own:
            chains[name] = max(own)
    return sorted(chains) if len(set(chains.values())) > 1 else []


def of_another_build(listings: Listings, location: str, other: str, owner: str) -> Snapshot | None:
    """Return the latest backup at ``other`` if ``location`` has nothing of its cluster UUID.

    After a rebuild, the nodes hold backups of the new, empty database, and the user may mean the old one.
    """
    backup = latest_backups(listings, owner).get(other)
    is_known = backup and any(each.cluster_uuid == backup.cluster_uuid for each in listings[location].snapshots)
    return None if is_known else backup
