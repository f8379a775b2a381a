"""Describe changes and plans in sentences."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterable, Mapping, Sequence

from swarmbook.base.errors import PlanMismatch
from swarmbook.base.text import many
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Table
from swarmbook.model.health import EngineBefore
from swarmbook.model.phases import plan_title
from swarmbook.model.plan import Cost, Mismatch, Plan

#: The display name of each disk layer.
_LAYERS: Mapping[str, str] = {
    "gpt:swarmbook-docker": "GPT",
    "LVM2_member": "physical volume",
    "vg:docker": "volume group docker",
    "lv:data": "volume data",
    "lv:thinpool": "thin pool thinpool",
    "btrfs:docker": "btrfs",
    "xfs:docker": "xfs",
}


def describe_layers(layers: Iterable[str], unfinished: bool = False) -> str:
    """Describe a disk's layers, from the bottom up. ``unfinished`` marks the top layer as incomplete."""
    return ", ".join(_LAYERS.get(layer, layer) for layer in layers) + (" (unfinished)" if unfinished else "")


def _describe_layout(change: Change) -> str:
    device, *rest = change.things
    if not rest:
        return f"{device} formatted as lvm-btrfs, lvm-xfs or btrfs, depending on kernel support"
    layout, *layers = rest
    finished = change.because == "finished"
    several = f": {describe_layers(layers)}" if finished or len(layers) > 1 else ""
    return f"{layout} {'completed' if finished else 'created'} on {device}{several}"


def _describe_files(change: Change) -> str:
    names = " ".join(posixpath.basename(path) for path in change.things)
    return f"{names} written to {posixpath.dirname(change.things[0])}"


def _describe_revert(change: Change) -> str:
    before, *emptied = change.things
    state = "stopped, data kept" if before == EngineBefore.HELD else before
    return f"Docker Engine setup reverted (state afterwards: {state})" + (
        f"; {', '.join(emptied)} emptied" if emptied else ""
    )


def _template(template: str) -> Callable[[Change], str]:
    """Return a formatter for a template in which ``{}`` stands for all of ``things`` and ``{0}`` for the first."""

    def describe(change: Change) -> str:
        return template.replace("{}", " ".join(change.things)).replace("{0}", next(iter(change.things), ""))

    return describe


def _with_reason(template: str) -> Callable[[Change], str]:
    return lambda change: _template(template)(change) + (f" ({change.because})" if change.because else "")


def _describe_listener(change: Change) -> str:
    *where, port = change.things  # records of earlier versions contain only the port
    return f"API on the node's {where[0]}, port {port}" if where else f"API on port {port}"


def _describe_firewall(change: Change) -> str:
    ports: dict[str, list[str]] = {}
    for thing in change.things:
        port, _, users = thing.partition(" for ")
        ports.setdefault(users, []).append(port)
    template = "; ".join(f"{' '.join(numbers)} restricted to {users}" for users, numbers in ports.items())
    return f"firewall: {template}" + (f" ({change.because})" if change.because else "")


def _with_price(template: str) -> Callable[[Change], str]:
    return lambda change: ", ".join([template, *change.things])


def _describe_recovery(change: Change) -> str:
    position, how, *lost = change.things
    action = "running member made the primary component" if how == "living" else "cluster bootstrapped"
    which = (
        "any later transactions on other members"
        if not lost or lost == ["UNKNOWN"]
        else many(int(lost[0]), "transaction")
    )
    return (
        f"{action} at {position}"
        + (f"; lost: {which}" if lost else "")
        + (f" ({change.because})" if change.because else "")
    )


def _describe_rejoin(change: Change) -> str:
    if change.things[0] == "all":
        return "rejoins with a full state transfer (SST)"
    if change.things[0] == "0":
        return "rejoins; already up to date"
    return f"rejoins; {many(int(change.things[0]), 'transaction')} behind (IST if still in the donor's cache, otherwise SST)"


def _describe_replacement(change: Change) -> str:
    folder, old_data, *databases = change.things
    held = f" (databases: {', '.join(databases)})" if databases else ""
    return f"member stopped and {folder}/data replaced{held}; the old data is kept in {folder}/{old_data}"


def _describe_promotion(change: Change) -> str:
    source, how = change.things
    first = "after applying all of its commits" if how == "switch" else "losing any commits that were not replicated"
    return f"promoted to replace {source}, {first}"


def _grant_template(template: str) -> Callable[[Change], str]:
    return lambda change: template.format(", ".join(change.things[2:]), change.things[1], change.things[0])


_SENTENCES: Mapping[Action, Callable[[Change], str]] = {
    Action.TAKE_KEY: _template("SSH key read from {}"),
    Action.GENERATE_KEY: _template("SSH key generated"),
    Action.START_ENGINE_HERE: _template("Docker Engine started"),
    Action.CREATE: _with_price("machine created"),
    Action.ADOPT: _with_reason("existing host added; host key pinned on first connection"),
    Action.ORDER: lambda change: ", ".join([f"{change.things[0]} ordered", *change.things[1:]]),
    Action.AWAIT_MACHINE: _with_reason("wait for the machine"),
    Action.START_MACHINE: _with_reason("machine started"),
    Action.PUT_KEY: _template("cluster SSH key installed"),
    Action.SECURITY_GROUP: lambda change: (
        f"security group set to admit SSH from {', '.join(change.things)}, and all traffic between the nodes"
    ),
    Action.JOIN_SECURITY_GROUP: _template("added to the cluster's security group"),
    Action.TAG: lambda change: f"tagged {', '.join(change.things)}",
    Action.INVENTORY: _template("written to the inventory"),
    Action.PIN: _template("host key pinned"),
    Action.CUSTOM: lambda change: change.description,
    Action.REMOVE: _template("{} removed"),
    Action.UPDATE: _with_reason("packages upgraded"),
    Action.INSTALL: _template("installed {}"),
    Action.WIPE_DISK: lambda change: f"{change.things[0]} wiped ({describe_layers(change.things[1:])})",
    Action.LAY_OUT: _describe_layout,
    Action.MOUNT: lambda change: f"mounted at {change.things[1]}",
    Action.REMOUNT: lambda change: f"mounted with {change.things[1]}",
    Action.FSTAB: lambda change: f"added to fstab with {change.things[1]}",
    Action.GUARD: _template("Docker Engine configured to require the mount"),
    Action.REMOVE_PACKAGES: lambda change: _with_reason(
        f"{'package' if len(change.things) == 1 else 'packages'} {{}}"
        if change.things
        else "the record of installed packages (no packages are removed)"
    )(change),
    Action.WALL: _describe_firewall,
    Action.REMOVE_WALL: lambda change: (
        f"the firewall: nftables table {change.things[0]}, {' '.join(change.things[1:])}"
    ),
    Action.OPEN_PORTS: lambda change: f"{many(len(change.things), 'rule')} added to the host's firewall",
    Action.CLOSE_PORTS: lambda change: f"swarmbook's rules in the host's firewall: {'; '.join(change.things)}",
    Action.ISSUE: _with_reason("certificate {} issued"),
    Action.INSTALL_ENGINE: lambda change: (
        "engine installed" + (" from Docker's repository" if change.things == ("docker",) else "")
    ),
    Action.REPLACE_AUTHORITY: _template("{} CA replaced, with an overlap"),
    Action.CERTIFICATE: _with_reason("certificate installed"),
    Action.RENEW_IN_PLACE: _with_reason("certificate of {} renewed without a restart"),
    Action.SETTINGS: _template("daemon.json merged"),
    Action.LISTEN: _describe_listener,
    Action.ENABLE: _template("engine enabled at boot"),
    Action.START: _template("engine started"),
    Action.RESTART: _with_reason("engine restarted"),
    Action.INIT_SWARM: _template("swarm initialised"),
    Action.JOIN_SWARM: _template("joined as {}"),
    Action.AUTOLOCK: lambda change: (
        "autolock enabled and unlock key saved" if change.things == ("on",) else "autolock disabled"
    ),
    Action.HEARTBEAT: _template("heartbeat set to {} s; a node is marked down after three missed heartbeats"),
    Action.UNLOCK: _template("manager unlocked"),
    Action.PROMOTE: _template("promoted to manager"),
    Action.RECORD_SWARM: lambda change: "swarm recorded as this cluster's, so that destroy removes it",
    Action.LABEL: _template("node label {}"),
    Action.AWAIT_NODE: _with_reason("wait until the node is ready"),
    Action.LEAVE_OUT: _template("excluded from swarm scheduling until a run includes the node again"),
    Action.TAKE_BACK: _template("included in swarm scheduling again"),
    Action.FORGET: _template("swarm entry of the previous machine removed"),
    Action.IMAGES: _template("{} sent"),
    Action.SECRET: _template("swarm secret {}"),
    Action.REMOVE_SECRETS: lambda change: f"obsolete swarm secrets removed: {', '.join(change.things)}",
    Action.PUT_FILES: _describe_files,
    Action.RESTART_AGENT: _template("agent restarted"),
    Action.AWAIT_AGENT: _template("wait until the agent is running"),
    Action.DEPLOY: _with_reason("service {} deployed"),
    Action.TOKEN: _template("token and policy {}"),
    Action.REMOVE_TOKEN: _template("old token {} removed"),
    Action.GOSSIP_KEY: _template("gossip key replaced in the live keyring"),
    Action.ELECT: _template("writer election enabled with {} as the first writer; other members set to read-only"),
    Action.AWAIT_ENDPOINT: _template("wait until service {} is healthy"),
    Action.AWAIT_WATCH: _template("wait for Prometheus and the exporters"),
    Action.ROTATE: _template("{} replaced"),
    Action.END_OVERLAP: _template("old {} revoked"),
    Action.CREATE_NETWORK: lambda change: (
        "overlay {}, {}, MTU {}".format(*change.things) + ", encrypted" * (len(change.things) > 3)
    ),
    Action.CONFIG: _template("swarm config {}"),
    Action.MAKE_FOLDER: _template("data directory created"),
    Action.WITHDRAW_MARK: _template("stale bootstrap marker removed"),
    Action.SET_ASIDE: _template("data of an incomplete bootstrap moved aside"),
    Action.BOOTSTRAP: _template("cluster bootstrapped"),
    Action.AWAIT_FIRST: _with_reason("wait for the first member"),
    Action.ALONE: lambda change: (
        f"restart without the other members {'enabled' if change.things[-1] == 'yes' else 'disabled'}"
    ),
    Action.LIST_MEMBERS: lambda change: f"member list set to {', '.join(change.things[1:])}",
    Action.REUNITE: _template("wait up to {} s for the members with data to reconnect"),
    Action.JOIN_CLUSTER: _template("joined by state transfer"),
    Action.AWAIT_MEMBER: _template("wait until the member is Synced"),
    Action.UPDATE_MEMBER: _template("member restarted with its new settings"),
    Action.CONVERT_TABLE: _template("table {} converted to InnoDB with this member's rows, and unavailable meanwhile"),
    Action.LOGIN: lambda change: "account {}, authenticated by {}".format(*change.things) + _with_reason("")(change),
    Action.REMOVE_LOGIN: _template("remote account {} removed"),
    Action.CREATE_DATABASE: _template("database {} created"),
    Action.MARK_LOGIN: _template("account {} marked as managed by swarmbook"),
    Action.GRANT: _grant_template("{} on {} granted to {}"),
    Action.REVOKE: _grant_template("{} on {} revoked from {}"),
    Action.RESET_GRANTS: lambda change: (
        f"all privileges of {change.things[0]} revoked, to remove its undeclared {', '.join(change.things[1:])}"
    ),
    Action.LOCK_LOGIN: _template("account {} locked instead of dropped, because it is the definer of stored objects"),
    Action.DROP_USER: _template("account {} dropped"),
    Action.DEMOTE: _template("demoted to worker"),
    Action.REMOVE_MEMBER: _template("member removed (service {})"),
    Action.LEAVE_CONSUL: _template("Consul {} removed"),
    Action.RECOVER: _describe_recovery,
    Action.REJOIN: _describe_rejoin,
    Action.MAKE_REPOSITORY: _template("repository created: {}"),
    Action.BACKUP: _template("member backed up to {}"),
    Action.FORGET_BACKUPS: _template("backups removed, except {0} and those that the archive needs"),
    Action.EXPIRE_BACKUPS: lambda change: (
        f"expired backups removed: {', '.join(change.things[1:]) or 'none'}; expired segments: {change.things[0]}"
    ),
    Action.AWAIT_BACKUPS: _template("wait for the first scheduled backup"),
    Action.RESTORE_COPY: lambda change: "{} restored into the database {}, from {}".format(*change.things),
    Action.REMOVE_MERGED: _template("redundant archive segments removed: {}"),
    Action.REMOVE_BROKEN: _template("incomplete snapshots removed: {}"),
    Action.FETCH: lambda change: "snapshot {} of {}, at {}, fetched and prepared".format(*change.things),
    Action.REPLAY: lambda change: "; ".join([f"binary logs replayed up to {change.things[0]}", *change.things[2:]]),
    Action.REPLACE_DATA: _describe_replacement,
    Action.PUT_IN_PLACE: _template("data restored from snapshot {}"),
    Action.FOUND_RESTORED: _template("cluster bootstrapped from snapshot {}"),
    Action.SOURCE_LOGIN: lambda change: "account {1} on {0}, authenticated by {2}".format(*change.things),
    Action.FOLLOW: lambda change: "all members set to read-only; replication started from {} at {}".format(
        *change.things
    ),
    Action.FENCE_SOURCE: _template("{} set to read-only"),
    Action.TAKE_OVER: _describe_promotion,
    Action.RESTART_MEMBER: _template("member restarted"),
    Action.RENEW_SYSTEM: _template("node drained, upgraded, rebooted and returned to service"),
    Action.UNLIST: _template("removed from the inventory"),
    Action.REMOVE_SERVICES: _template("services {} removed"),
    Action.LEAVE_SWARM: _template("swarm membership removed"),
    Action.REMOVE_CONTAINERS: _template("containers of {}"),
    Action.REMOVE_VOLUMES: _template("volumes with their data: {}"),
    Action.REMOVE_DATA: _template("database directory {}"),
    Action.REMOVE_IMAGES: _template("images {}"),
    Action.SET_BACK_ENGINE: _describe_revert,
    Action.REMOVE_FILES: _template("files {}"),
    Action.UNDO_LAYOUT: lambda change: (
        f"the disk layout and all data on {change.things[0]}: {describe_layers(change.things[1:])}, "
        "its mount and its fstab entry"
    ),
}


def sentence(change: Change) -> str:
    """Describe a change in one sentence."""
    return _SENTENCES[change.action](change)


def grouped(changes: Iterable[Change]) -> dict[str, list[str]]:
    """Group the hosts by the description of their change."""
    hosts: dict[str, list[str]] = {}
    for change in changes:
        hosts.setdefault(sentence(change), []).append(change.host)
    return hosts


def plan_table(plan: Plan) -> Table:
    """Render a plan as a table with one row per change. Identical changes on several hosts share a row."""
    rows: list[list[str]] = []
    for step in plan.steps:
        title = plan_title(step.step)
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
    """Render the machines' hourly or monthly costs as a table."""
    monthly = any(c.monthly for c in plan.costs)
    paid = [(c, c.monthly if monthly else c.hourly) for c in plan.costs]
    digits = 2 if monthly else 3

    def total(costs: Sequence[tuple[Cost, float]]) -> str:
        return f"{sum(cost for _, cost in costs):.{digits}f}" if all(c.priced for c, _ in costs) else "not known"

    rows = [[c.name, c.what, "new" if c.new else "existing", total([(c, cost)])] for c, cost in paid]
    new_machines = [(c, cost) for c, cost in paid if c.new]
    totals = [
        ["new", many(len(new_machines), "machine"), "", total(new_machines)],
        ["total", many(len(paid), "machine"), "", total(paid)],
    ]
    return Table(["node", "machine", "status", "per month" if monthly else "per hour"], [*rows, *totals])


def summary(plan: Plan) -> str:
    """Sum up a plan in one line."""
    count = len(plan.changes)
    hosts = {change.host for _, change in plan.changes} - {"cluster", "here"}
    unknown = sum(bool(step.unknown) for step in plan.steps)
    where = f" on {many(len(hosts), 'host')}" if hosts else ""  # cluster-wide changes have no host
    words = f"{many(count, 'change')}{where}" if count else "nothing to change"
    return words + (f", {many(unknown, 'step')} not known yet" if unknown else "")


def plan_text(plan: Plan, width: int = 0) -> str:
    """Render a plan for a terminal of ``width`` columns; 0 means unlimited."""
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
    """Raise :class:`PlanMismatch` if a step's changes differ from the plan. The step has not started yet."""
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
        where=f"{phase}, {plan_title(step)}",
        wanted=f"only the changes in plan {plan.digest[:23]}"
        + (f" (none for this step: {unknown})" if unknown else ""),
        seen="\n".join(lines[:20]),
        next="swarmbook plan PARAMS --out FILE; review the new plan, then: swarmbook run --plan FILE",
    )
