"""Describe changes and plans in sentences."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterable, Mapping, Sequence

from swarmbook.base.errors import PlanMismatch
from swarmbook.base.text import many
from swarmbook.base.titles import title_of
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Table
from swarmbook.model.health import EngineBefore
from swarmbook.model.plan import Cost, Mismatch, Plan

#: What a disk's layers are called.
_LAYERS: Mapping[str, str] = {
    "gpt:swarmbook-docker": "GPT",
    "LVM2_member": "physical volume",
    "vg:docker": "volume group docker",
    "lv:data": "volume data",
    "lv:thinpool": "thin pool thinpool",
    "btrfs:docker": "btrfs",
    "xfs:docker": "xfs",
}


def layers_in_words(layers: Iterable[str], unfinished: bool = False) -> str:
    """Describe what is on a disk, or comes onto it, for a person.

    Args:
        layers: From below.
        unfinished: Whether the last one is not whole.
    """
    return ", ".join(_LAYERS.get(layer, layer) for layer in layers) + (" (unfinished)" if unfinished else "")


def _laid_out(change: Change) -> str:
    device, *rest = change.things
    if not rest:
        return f"{device} formatted as lvm-btrfs, lvm-xfs or btrfs, depending on kernel support"
    layout, *layers = rest
    finished = change.because == "finished"
    several = f": {layers_in_words(layers)}" if finished or len(layers) > 1 else ""
    return f"{layout} {'completed' if finished else 'created'} on {device}{several}"


def _files(change: Change) -> str:
    names = " ".join(posixpath.basename(path) for path in change.things)
    return f"{names} written to {posixpath.dirname(change.things[0])}"


def _set_back(change: Change) -> str:
    before, *emptied = change.things
    state = "stopped, data kept" if before == EngineBefore.HELD else before
    return f"Docker Engine setup reverted (state afterwards: {state})" + (
        f"; {', '.join(emptied)} emptied" if emptied else ""
    )


def _with(words: str) -> Callable[[Change], str]:
    """Make a change's sentence of words in which ``{}`` stands for the things and ``{0}`` for the first of them."""

    def made(change: Change) -> str:
        return words.replace("{}", " ".join(change.things)).replace("{0}", next(iter(change.things), ""))

    return made


def _why(words: str) -> Callable[[Change], str]:
    return lambda change: _with(words)(change) + (f" ({change.because})" if change.because else "")


def _listens(change: Change) -> str:
    *where, port = change.things  # the port alone in records of earlier versions
    return f"API on the node's {where[0]}, port {port}" if where else f"API on port {port}"


def _walled(change: Change) -> str:
    ports: dict[str, list[str]] = {}
    for thing in change.things:
        port, _, whom = thing.partition(" for ")
        ports.setdefault(whom, []).append(port)
    words = "; ".join(f"{' '.join(found)} restricted to {whom}" for whom, found in ports.items())
    return f"firewall: {words}" + (f" ({change.because})" if change.because else "")


def _priced(words: str) -> Callable[[Change], str]:
    return lambda change: ", ".join([words, *change.things])


def _recovered(change: Change) -> str:
    position, how, *lost = change.things
    goes_on = "running member made the primary component" if how == "living" else "cluster bootstrapped"
    which = (
        "any later transactions on other members"
        if not lost or lost == ["UNKNOWN"]
        else many(int(lost[0]), "transaction")
    )
    return (
        f"{goes_on} at {position}"
        + (f"; lost: {which}" if lost else "")
        + (f" ({change.because})" if change.because else "")
    )


def _rejoined(change: Change) -> str:
    if change.things[0] == "all":
        return "rejoins with a full state transfer (SST)"
    if change.things[0] == "0":
        return "rejoins; already up to date"
    return f"rejoins; {many(int(change.things[0]), 'transaction')} behind (IST if still in the donor's cache, otherwise SST)"


def _replaced(change: Change) -> str:
    folder, aside, *databases = change.things
    held = f" (databases: {', '.join(databases)})" if databases else ""
    return f"member stopped and {folder}/data replaced{held}; the old data is kept in {folder}/{aside}"


def _taken_over(change: Change) -> str:
    source, how = change.things
    first = "after applying all of its commits" if how == "switch" else "losing any commits that were not replicated"
    return f"promoted to replace {source}, {first}"


def _granted(words: str) -> Callable[[Change], str]:
    return lambda change: words.format(", ".join(change.things[2:]), change.things[1], change.things[0])


_SENTENCES: Mapping[Action, Callable[[Change], str]] = {
    Action.TAKE_KEY: _with("SSH key read from {}"),
    Action.GENERATE_KEY: _with("SSH key generated"),
    Action.START_ENGINE_HERE: _with("Docker Engine started"),
    Action.CREATE: _priced("machine created"),
    Action.ADOPT: _why("existing host added; host key pinned on first connection"),
    Action.ORDER: lambda change: ", ".join([f"{change.things[0]} ordered", *change.things[1:]]),
    Action.AWAIT_MACHINE: _why("wait for the machine"),
    Action.START_MACHINE: _why("machine started"),
    Action.PUT_KEY: _with("cluster SSH key installed"),
    Action.TAG: lambda change: f"tagged {', '.join(change.things)}",
    Action.INVENTORY: _with("written to the inventory"),
    Action.PIN: _with("host key pinned"),
    Action.CUSTOM: lambda change: change.description,
    Action.REMOVE: _with("{} removed"),
    Action.UPDATE: _why("packages upgraded"),
    Action.INSTALL: _with("installed {}"),
    Action.WIPE_DISK: lambda change: f"{change.things[0]} wiped ({layers_in_words(change.things[1:])})",
    Action.LAY_OUT: _laid_out,
    Action.MOUNT: lambda change: f"mounted at {change.things[1]}",
    Action.REMOUNT: lambda change: f"mounted with {change.things[1]}",
    Action.FSTAB: lambda change: f"added to fstab with {change.things[1]}",
    Action.GUARD: _with("Docker Engine configured to require the mount"),
    Action.REMOVE_PACKAGES: lambda change: _why(
        f"{'package' if len(change.things) == 1 else 'packages'} {{}}"
        if change.things
        else "the record of installed packages (no packages are removed)"
    )(change),
    Action.WALL: _walled,
    Action.REMOVE_WALL: lambda change: (
        f"the firewall: nftables table {change.things[0]}, {' '.join(change.things[1:])}"
    ),
    Action.OPEN_PORTS: lambda change: f"{many(len(change.things), 'rule')} added to the host's firewall",
    Action.CLOSE_PORTS: lambda change: f"swarmbook's rules in the host's firewall: {'; '.join(change.things)}",
    Action.ISSUE: _why("certificate {} issued"),
    Action.INSTALL_ENGINE: lambda change: (
        "engine installed" + (" from Docker's repository" if change.things == ("docker",) else "")
    ),
    Action.REPLACE_AUTHORITY: _with("{} CA replaced, with an overlap"),
    Action.CERTIFICATE: _why("certificate installed"),
    Action.RENEW_IN_PLACE: _why("certificate of {} renewed without a restart"),
    Action.SETTINGS: _with("daemon.json merged"),
    Action.LISTEN: _listens,
    Action.ENABLE: _with("engine enabled at boot"),
    Action.START: _with("engine started"),
    Action.RESTART: _why("engine restarted"),
    Action.INIT_SWARM: _with("swarm initialised"),
    Action.JOIN_SWARM: _with("joined as {}"),
    Action.AUTOLOCK: lambda change: (
        "autolock enabled and unlock key saved" if change.things == ("on",) else "autolock disabled"
    ),
    Action.HEARTBEAT: _with("heartbeat set to {} s; a node is marked down after three missed heartbeats"),
    Action.UNLOCK: _with("manager unlocked"),
    Action.PROMOTE: _with("promoted to manager"),
    Action.RECORD_SWARM: lambda change: "swarm recorded as this cluster's, so that destroy removes it",
    Action.LABEL: _with("node label {}"),
    Action.AWAIT_NODE: _why("wait until the node is ready"),
    Action.LEAVE_OUT: _with("excluded from swarm scheduling until a run includes the node again"),
    Action.TAKE_BACK: _with("included in swarm scheduling again"),
    Action.FORGET: _with("swarm entry of the previous machine removed"),
    Action.IMAGES: _with("{} sent"),
    Action.SECRET: _with("swarm secret {}"),
    Action.REMOVE_SECRETS: lambda change: f"obsolete swarm secrets removed: {', '.join(change.things)}",
    Action.PUT_FILES: _files,
    Action.RESTART_AGENT: _with("agent restarted"),
    Action.AWAIT_AGENT: _with("wait until the agent is running"),
    Action.DEPLOY: _why("service {} deployed"),
    Action.TOKEN: _with("token and policy {}"),
    Action.REMOVE_TOKEN: _with("old token {} removed"),
    Action.GOSSIP_KEY: _with("gossip key replaced in the live keyring"),
    Action.ELECT: _with("writer election enabled with {} as the first writer; other members set to read-only"),
    Action.AWAIT_ENDPOINT: _with("wait until service {} is healthy"),
    Action.AWAIT_WATCH: _with("wait for Prometheus and the exporters"),
    Action.ROTATE: _with("{} replaced"),
    Action.END_OVERLAP: _with("old {} revoked"),
    Action.CREATE_NETWORK: lambda change: (
        "overlay {}, {}, MTU {}".format(*change.things) + ", encrypted" * (len(change.things) > 3)
    ),
    Action.CONFIG: _with("swarm config {}"),
    Action.MAKE_FOLDER: _with("data directory created"),
    Action.WITHDRAW_MARK: _with("stale bootstrap marker removed"),
    Action.SET_ASIDE: _with("data of an incomplete bootstrap moved aside"),
    Action.BOOTSTRAP: _with("cluster bootstrapped"),
    Action.AWAIT_FIRST: _why("wait for the first member"),
    Action.ALONE: lambda change: (
        f"restart without the other members {'enabled' if change.things[-1] == 'yes' else 'disabled'}"
    ),
    Action.LIST_MEMBERS: lambda change: f"member list set to {', '.join(change.things[1:])}",
    Action.REUNITE: _with("wait up to {} s for the members with data to reconnect"),
    Action.JOIN_CLUSTER: _with("joined by state transfer"),
    Action.AWAIT_MEMBER: _with("wait until the member is Synced"),
    Action.UPDATE_MEMBER: _with("member restarted with its new settings"),
    Action.CONVERT_TABLE: _with("table {} converted to InnoDB with this member's rows, and unavailable meanwhile"),
    Action.LOGIN: lambda change: "account {}, authenticated by {}".format(*change.things),
    Action.REMOVE_LOGIN: _with("remote account {} removed"),
    Action.CREATE_DATABASE: _with("database {} created"),
    Action.MARK_LOGIN: _with("account {} marked as managed by swarmbook"),
    Action.GRANT: _granted("{} on {} granted to {}"),
    Action.REVOKE: _granted("{} on {} revoked from {}"),
    Action.RESET_GRANTS: lambda change: (
        f"all privileges of {change.things[0]} revoked, to remove its undeclared {', '.join(change.things[1:])}"
    ),
    Action.LOCK_LOGIN: _with("account {} locked instead of dropped, because it is the definer of stored objects"),
    Action.DROP_USER: _with("account {} dropped"),
    Action.DEMOTE: _with("demoted to worker"),
    Action.REMOVE_MEMBER: _with("member removed (service {})"),
    Action.LEAVE_CONSUL: _with("Consul {} removed"),
    Action.RECOVER: _recovered,
    Action.REJOIN: _rejoined,
    Action.MAKE_REPOSITORY: _with("repository created: {}"),
    Action.BACKUP: _with("member backed up to {}"),
    Action.FORGET_BACKUPS: _with("backups removed, except {0} and those that the archive needs"),
    Action.EXPIRE_BACKUPS: lambda change: (
        f"expired backups removed: {', '.join(change.things[1:]) or 'none'}; expired segments: {change.things[0]}"
    ),
    Action.AWAIT_BACKUPS: _with("wait for the first scheduled backup"),
    Action.RESTORE_COPY: lambda change: "{} restored into the database {}, from {}".format(*change.things),
    Action.REMOVE_MERGED: _with("redundant archive segments removed: {}"),
    Action.REMOVE_BROKEN: _with("incomplete snapshots removed: {}"),
    Action.FETCH: lambda change: "snapshot {} of {}, at {}, fetched and prepared".format(*change.things),
    Action.REPLAY: lambda change: "; ".join([f"binary logs replayed up to {change.things[0]}", *change.things[2:]]),
    Action.REPLACE_DATA: _replaced,
    Action.PUT_IN_PLACE: _with("data restored from snapshot {}"),
    Action.FOUND_RESTORED: _with("cluster bootstrapped from snapshot {}"),
    Action.SOURCE_LOGIN: lambda change: "account {1} on {0}, authenticated by {2}".format(*change.things),
    Action.FOLLOW: lambda change: "all members set to read-only; replication started from {} at {}".format(
        *change.things
    ),
    Action.FENCE_SOURCE: _with("{} set to read-only"),
    Action.TAKE_OVER: _taken_over,
    Action.RESTART_MEMBER: _with("member restarted"),
    Action.RENEW_SYSTEM: _with("node drained, upgraded, rebooted and returned to service"),
    Action.UNLIST: _with("removed from the inventory"),
    Action.REMOVE_SERVICES: _with("services {} removed"),
    Action.LEAVE_SWARM: _with("swarm membership removed"),
    Action.REMOVE_CONTAINERS: _with("containers of {}"),
    Action.REMOVE_VOLUMES: _with("volumes with their data: {}"),
    Action.REMOVE_DATA: _with("database directory {}"),
    Action.REMOVE_IMAGES: _with("images {}"),
    Action.SET_BACK_ENGINE: _set_back,
    Action.REMOVE_FILES: _with("files {}"),
    Action.UNDO_LAYOUT: lambda change: (
        f"the disk layout and all data on {change.things[0]}: {layers_in_words(change.things[1:])}, "
        "its mount and its fstab entry"
    ),
}


def sentence(change: Change) -> str:
    """Describe what a change does, for a person."""
    return _SENTENCES[change.action](change)


def grouped(changes: Iterable[Change]) -> dict[str, list[str]]:
    """Group the hosts by what is done there: the same change on several hosts is one line."""
    hosts: dict[str, list[str]] = {}
    for change in changes:
        hosts.setdefault(sentence(change), []).append(change.host)
    return hosts


def plan_table(plan: Plan) -> Table:
    """Render a plan as a table, a row for each change; the same change on several hosts is one row."""
    rows: list[list[str]] = []
    for step in plan.steps:
        title = title_of("plan", step.step)
        if step.unknown:
            rows.append([step.phase, title, "", f"not known yet: {step.unknown}", ""])
        groups: dict[tuple[str, str, str], list[str]] = {}
        for change in step.changes:
            word = f"requires {change.word.value}" if change.word else ""
            basis = "assumed" if change.host in step.loose else ""
            groups.setdefault((sentence(change), basis, word), []).append(change.host)
        for (what, *notes), hosts in groups.items():
            rows.append([step.phase, title, ", ".join(hosts), what, ", ".join(filter(None, notes))])
        if not step.changes and not step.unknown:
            rows.append([step.phase, title, "", "nothing to change", ""])
    return Table(["phase", "step", "host", "change", "note"], rows)


def cost_table(plan: Plan) -> Table:
    """Render what the machines cost as a table, by the hour or by the month."""
    monthly = any(c.monthly for c in plan.costs)
    paid = [(c, c.monthly if monthly else c.hourly) for c in plan.costs]
    digits = 2 if monthly else 3

    def sum_of(some: Sequence[tuple[Cost, float]]) -> str:
        return f"{sum(cost for _, cost in some):.{digits}f}" if all(c.priced for c, _ in some) else "not known"

    rows = [[c.name, c.what, "new" if c.new else "existing", sum_of([(c, cost)])] for c, cost in paid]
    fresh = [(c, cost) for c, cost in paid if c.new]
    totals = [
        ["new", many(len(fresh), "machine"), "", sum_of(fresh)],
        ["total", many(len(paid), "machine"), "", sum_of(paid)],
    ]
    return Table(["node", "machine", "status", "per month" if monthly else "per hour"], [*rows, *totals])


def summary(plan: Plan) -> str:
    """Sum up a plan in one line."""
    count = len(plan.changes)
    hosts = {change.host for _, change in plan.changes} - {"cluster", "here"}
    unknown = sum(bool(step.unknown) for step in plan.steps)
    where = f" on {many(len(hosts), 'host')}" if hosts else ""  # what is of the cluster alone is on no host
    words = f"{many(count, 'change')}{where}" if count else "nothing to change"
    return words + (f", {many(unknown, 'step')} not known yet" if unknown else "")


def plan_text(plan: Plan, width: int = 0) -> str:
    """Render a plan for a terminal.

    Args:
        plan: The plan.
        width: Characters that fit into a line; 0: as many as there are.
    """
    parts = [plan_table(plan).to_text(width)]
    if any(step.assumed for step in plan.steps):
        parts.append(
            "assumed: an earlier step creates or prepares these nodes, so the plan assumes that they are empty. "
            "Applying the plan makes at most the listed changes on them."
        )
    if plan.costs:
        parts.append(cost_table(plan).to_text(width))
    parts.append(f"{plan.cluster}: {summary(plan)}\ndigest {plan.digest}")
    return "\n\n".join(parts)


def refuse(plan: Plan, phase: str, step: str, mismatch: Mismatch) -> None:
    """Raise when what a step would do is not what its plan says.

    Raises:
        PlanMismatch: The world is no longer as it was when the plan was made. Nothing of the step was done.
    """
    if not mismatch:
        return
    planned = plan.step(phase, step)
    lines: Sequence[str] = [
        *(f"not planned: {c.host}: {sentence(c)}" for c in mismatch.extra),
        *(f"planned, and no longer needed: {c.host}: {sentence(c)}" for c in mismatch.missing),
    ]
    unknown = planned.unknown if planned else ""
    raise PlanMismatch(
        "the cluster has changed since the plan was made; this step was not started",
        where=f"{phase}, {title_of('plan', step)}",
        wanted=f"only the changes in plan {plan.digest[:23]}"
        + (f" (none for this step: {unknown})" if unknown else ""),
        seen="\n".join(lines[:20]),
        next="swarmbook plan PARAMS --out FILE; review the new plan, then: swarmbook run --plan FILE",
    )
