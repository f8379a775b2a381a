"""Describe changes and plans in sentences."""

import posixpath
import re
from collections.abc import Callable, Iterable, Mapping, Sequence

from swarmbook.base.errors import PlanMismatch
from swarmbook.base.text import format_count
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Table
from swarmbook.model.health import OriginalEngineState
from swarmbook.model.old_wording import plan_step_title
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


def describe_set_aside(path: str) -> str:
    """Describe a set-aside directory in a list of things to delete."""
    return f"set-aside data {path} (possibly the only copy of some commits)"


def describe_node_backups(path: str) -> str:
    """Describe a node's own backup repository in a list of things to delete."""
    return f"backups and archived binary logs in {path}"


def _describe_layout(change: Change) -> str:
    if not change.layout:
        return f"{change.device} formatted as lvm-btrfs, lvm-xfs or btrfs, depending on kernel support"
    layers = describe_layers(change.layers)
    if change.because == "finished":
        return f"{change.layout} completed on {change.device}: {layers}"
    if len(change.layers) > 1:
        return f"{change.layout} created on {change.device}: {layers}"
    return f"{change.layout} created on {change.device}"


def _describe_files(change: Change) -> str:
    names = " ".join(posixpath.basename(path) for path in change.paths)
    return f"{names} written to {posixpath.dirname(change.paths[0])}"


def _describe_revert(change: Change) -> str:
    state = "stopped, data kept" if change.state == OriginalEngineState.HELD else change.state
    text = f"Docker Engine setup reverted (state afterwards: {state})"
    if change.paths:
        text += f"; {', '.join(change.paths)} emptied"
    return text


def _describe_package_removal(change: Change) -> str:
    if not change.names:
        return "the record of installed packages (no packages are removed)" + _reason(change)
    noun = "package" if len(change.names) == 1 else "packages"
    return f"{noun} {' '.join(change.names)}" + _reason(change)


def _describe_replaced_directory(change: Change) -> str:
    text = "this directory replaces the lost one, whose secrets and CAs are revoked"
    if change.names:
        text += f"; clients cannot log in until they have the new {', '.join(change.names)}"
    return text


def _describe_network(change: Change) -> str:
    text = f"overlay {change.name}, {change.subnet}, MTU {change.mtu}"
    return f"{text}, encrypted" if change.options else text


def _template(template: str) -> Callable[[Change], str]:
    """Return a function that formats a change with a template.

    A placeholder such as ``{user}`` stands for the change's field of that name, and ``{}`` stands for all items of the
    change's ``things`` field.
    """

    def format_field(change: Change, field: str) -> str:
        value = getattr(change, field) if field else " ".join(change.things)
        return ", ".join(value) if isinstance(value, tuple) else str(value)

    return lambda change: re.sub(r"\{(\w*)\}", lambda match: format_field(change, match[1]), template)


def _reason(change: Change) -> str:
    return f" ({change.because})" if change.because else ""


def _with_reason(template: str) -> Callable[[Change], str]:
    return lambda change: _template(template)(change) + _reason(change)


def _describe_listener(change: Change) -> str:
    if change.addresses:
        return f"API on the node's {change.addresses[0]}, port {change.port}"
    return f"API on port {change.port}"


def _describe_firewall(change: Change) -> str:
    ports: dict[str, list[str]] = {}
    for rule in change.rules:
        port, _, users = rule.partition(" for ")
        ports.setdefault(users, []).append(port)
    template = "; ".join(f"{' '.join(numbers)} restricted to {users}" for users, numbers in ports.items())
    return f"firewall: {template}" + _reason(change)


def _with_price(template: str) -> Callable[[Change], str]:
    return lambda change: ", ".join([template, *change.details])


def _describe_recovery(change: Change) -> str:
    lost = change.transactions
    action = "running member made the primary component" if change.state == "living" else "cluster bootstrapped"
    text = f"{action} at {change.position}"
    if lost == "UNKNOWN":
        text += "; lost: any later transactions on other members"
    elif lost:
        text += f"; lost: {format_count(int(lost), 'transaction')}"
    return text + _reason(change)


def _describe_rejoin(change: Change) -> str:
    if change.transactions == "all":
        return "rejoins with a full state transfer (SST)"
    if change.transactions == "0":
        return "rejoins; already up to date"
    missing = format_count(int(change.transactions), "transaction")
    return f"rejoins; {missing} behind (IST if still in the donor's cache, otherwise SST)"


def _describe_replacement(change: Change) -> str:
    folder = change.path
    old_data = change.name
    databases = change.databases
    held = f" (databases: {', '.join(databases)})" if databases else ""
    return f"member stopped and {folder}/data replaced{held}; the old data is kept in {folder}/{old_data}"


def _describe_promotion(change: Change) -> str:
    first = (
        "after applying all of its commits"
        if change.method == "switch"
        else "losing any commits that were not replicated"
    )
    return f"promoted to replace {change.source}, {first}"


_SENTENCES: Mapping[Action, Callable[[Change], str]] = {
    Action.TAKE_KEY: _template("SSH key read from {}"),
    Action.GENERATE_KEY: _template("SSH key generated"),
    Action.START_ENGINE_HERE: _template("Docker Engine started"),
    Action.CREATE: _with_price("machine created"),
    Action.ADOPT: _with_reason("existing host added; host key pinned on first connection"),
    Action.ORDER: lambda change: ", ".join([f"{change.name} ordered", *change.details]),
    Action.AWAIT_MACHINE: _with_reason("wait for the machine"),
    Action.START_MACHINE: _with_reason("machine started"),
    Action.PUT_KEY: _template("cluster SSH key installed"),
    Action.SECURITY_GROUP: _template(
        "security group set to admit SSH from {addresses}, and all traffic between the nodes"
    ),
    Action.JOIN_SECURITY_GROUP: _template("added to the cluster's security group"),
    Action.TAG: _template("tagged {names}"),
    Action.INVENTORY: _template("written to the inventory"),
    Action.PIN: _template("host key pinned"),
    Action.CUSTOM: lambda change: change.description,
    Action.AWAIT_PERSON: _template("wait for a person: {}"),
    Action.REMOVE: _template("{} removed"),
    Action.UPDATE: _with_reason("packages upgraded"),
    Action.INSTALL: _template("installed {}"),
    Action.WIPE_DISK: lambda change: f"{change.device} wiped ({describe_layers(change.layers)})",
    Action.LAY_OUT: _describe_layout,
    Action.MOUNT: _template("mounted at {path}"),
    Action.REMOUNT: _template("mounted with {options}"),
    Action.FSTAB: _template("added to fstab with {options}"),
    Action.GUARD: _template("Docker Engine configured to require the mount"),
    Action.REMOVE_PACKAGES: _describe_package_removal,
    Action.WALL: _describe_firewall,
    Action.REMOVE_WALL: lambda change: f"the firewall: nftables table {change.table}, {' '.join(change.paths)}",
    Action.OPEN_PORTS: lambda change: f"{format_count(len(change.rules), 'rule')} added to the host's firewall",
    Action.CLOSE_PORTS: lambda change: f"swarmbook's rules in the host's firewall: {'; '.join(change.rules)}",
    Action.ISSUE: _with_reason("certificate {} issued"),
    Action.INSTALL_ENGINE: lambda change: (
        "engine installed" + (" from Docker's repository" if change.source == "docker" else "")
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
        "autolock enabled and unlock key saved" if change.state == "on" else "autolock disabled"
    ),
    Action.HEARTBEAT: _template("heartbeat set to {} s; a node is marked down after three missed heartbeats"),
    Action.SWARM_CERTIFICATE_DAYS: _template("validity of new swarm node certificates set to {} days"),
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
    Action.REMOVE_SECRETS: _template("obsolete swarm secrets removed: {names}"),
    Action.PUT_FILES: _describe_files,
    Action.RESTART_AGENT: _template("agent restarted"),
    Action.AWAIT_AGENT: _template("wait until the agent is running"),
    Action.DEPLOY: _with_reason("service {} deployed"),
    Action.TOKEN: _template("token and policy {}"),
    Action.REMOVE_TOKEN: _template("old token {} removed"),
    Action.GOSSIP_KEY: _template("gossip key replaced in the live keyring"),
    Action.ELECT: _template("writer election enabled with {} as the first writer; other members set to read-only"),
    Action.AWAIT_ENDPOINT: _template("wait until service {} is healthy"),
    Action.AWAIT_UPDATE: _template("wait for the update of service {}"),
    Action.AWAIT_WATCH: _template("wait for Prometheus and the exporters"),
    Action.ROTATE: _template("{} replaced"),
    Action.END_OVERLAP: _template("old {} revoked"),
    Action.REPLACE_DIRECTORY: _describe_replaced_directory,
    Action.CREATE_NETWORK: _describe_network,
    Action.CONFIG: _template("swarm config {}"),
    Action.MAKE_FOLDER: _template("data directory created"),
    Action.WITHDRAW_MARK: _template("stale bootstrap marker removed"),
    Action.SET_ASIDE: _template("data of an incomplete bootstrap moved aside"),
    Action.BOOTSTRAP: _template("cluster bootstrapped"),
    Action.AWAIT_FIRST: _with_reason("wait for the first member"),
    Action.ALONE: lambda change: (
        f"restart without the other members {'enabled' if change.state == 'yes' else 'disabled'}"
    ),
    Action.LIST_MEMBERS: _template("member list set to {names}"),
    Action.REUNITE: _template("wait up to {} s for the members with data to reconnect"),
    Action.JOIN_CLUSTER: _template("joined the cluster"),
    Action.AWAIT_MEMBER: _template("wait until the member is Synced"),
    Action.UPDATE_MEMBER: _with_reason("member restarted with its new settings"),
    Action.CONVERT_TABLE: _template("table {} converted to InnoDB with this member's rows, and unavailable meanwhile"),
    Action.LOGIN: _with_reason("account {user}, authenticated by {method}"),
    Action.REMOVE_LOGIN: _template("remote account {} removed"),
    Action.CREATE_DATABASE: _template("database {} created"),
    Action.MARK_LOGIN: _template("account {} marked as managed by swarmbook"),
    Action.GRANT: _template("{privileges} on {database} granted to {user}"),
    Action.REVOKE: _template("{privileges} on {database} revoked from {user}"),
    Action.RESET_GRANTS: _template("all privileges of {user} revoked, to remove its undeclared {privileges}"),
    Action.LOCK_LOGIN: _template("account {} locked instead of dropped, because it is the definer of stored objects"),
    Action.DROP_USER: _template("account {} dropped"),
    Action.DEMOTE: _template("demoted to worker"),
    Action.REMOVE_MEMBER: _template("member removed (service {})"),
    Action.LEAVE_CONSUL: _template("Consul {} removed"),
    Action.RECOVER: _describe_recovery,
    Action.REJOIN: _describe_rejoin,
    Action.MAKE_REPOSITORY: _template("repository created: {}"),
    Action.BACKUP: _template("member backed up to {}"),
    Action.FORGET_BACKUPS: _template("backups removed, except {options} and those that the archive needs"),
    Action.EXPIRE_BACKUPS: lambda change: (
        f"expired backups removed: {', '.join(change.names) or 'none'}; expired segments: {change.segments}"
    ),
    Action.AWAIT_BACKUPS: _template("wait for the first scheduled backup"),
    Action.OVERWRITE: _template("existing {names} overwritten"),
    Action.IMPORT_DUMP: _with_reason("{name} imported into {databases}"),
    Action.COPY_DATABASES: _template("{source} copied and compared; {details}"),
    Action.REPLICATE: _template("{source} replicated and compared; the cluster is read-only until the cutover"),
    Action.CUT_OVER: _template("{source}: the source made read-only, and the cluster writable; {details}"),
    Action.COMPARE: _template("{name} compared again"),
    Action.GO_BACK: _template("{source}: the whole cluster made read-only, and the source writable; {details}"),
    Action.ABANDON_MIGRATION: _with_reason("migration of {source} abandoned; the cluster keeps its outdated copy"),
    Action.REMOVE_COPY: _template("triggers and tables of an unfinished copy of {table} removed"),
    Action.ALTER: _template("{name}: {method}; writes pause for up to {seconds} s; {details}"),
    Action.RESTORE_COPY: _template("{name} restored into the database {database}, from {source}"),
    Action.REMOVE_SET_ASIDE: lambda change: f"{describe_set_aside(change.path)} removed",
    Action.REMOVE_MERGED: _template("redundant archive segments removed: {}"),
    Action.REMOVE_BROKEN: _template("incomplete snapshots removed: {}"),
    Action.FETCH: _template("snapshot {snapshot} of {source}, at {position}, fetched and prepared"),
    Action.REPLAY: lambda change: "; ".join([f"binary logs replayed up to {change.position}", *change.details]),
    Action.REPLACE_DATA: _describe_replacement,
    Action.PUT_IN_PLACE: _template("data restored from snapshot {}"),
    Action.FOUND_RESTORED: _template("cluster bootstrapped from snapshot {}"),
    Action.SOURCE_LOGIN: _template("account {user} on {source}, authenticated by {method}"),
    Action.FOLLOW: _template("all members set to read-only; replication started from {source} at {source_hosts}"),
    Action.FENCE_SOURCE: _template("{} set to read-only"),
    Action.TAKE_OVER: _describe_promotion,
    Action.FAULT: _template("{details}"),
    Action.END_FAULT: _template("{details}"),
    Action.RESTART_MEMBER: _template("member restarted"),
    Action.RENEW_SYSTEM: _template("node drained, upgraded, rebooted and returned to service"),
    Action.UNLIST: _template("removed from the inventory"),
    Action.REMOVE_SERVICES: _template("services {} removed"),
    Action.LEAVE_SWARM: _template("swarm membership removed"),
    Action.REMOVE_CONTAINERS: _template("containers of {}"),
    Action.REMOVE_VOLUMES: _template("volumes with their data: {}"),
    Action.REMOVE_BACKUPS: lambda change: describe_node_backups(change.path),
    Action.REMOVE_DATA: _template("database directory {}"),
    Action.REMOVE_IMAGES: _template("images {}"),
    Action.SET_BACK_ENGINE: _describe_revert,
    Action.REMOVE_FILES: _template("files {}"),
    Action.UNDO_LAYOUT: lambda change: (
        f"the disk layout and all data on {change.device}: {describe_layers(change.layers)}, "
        "its mount and its fstab entry"
    ),
}


def sentence(change: Change) -> str:
    """Describe a change in one sentence."""
    return _SENTENCES[change.action](change)


def hosts_by_change(changes: Iterable[Change]) -> dict[str, list[str]]:
    """Group the hosts by the description of their change."""
    hosts: dict[str, list[str]] = {}
    for change in changes:
        hosts.setdefault(sentence(change), []).append(change.host)
    return hosts


def plan_table(plan: Plan) -> Table:
    """Render a plan as a table with one row per change. Identical changes on several hosts share a row."""
    rows: list[list[str]] = []
    for step in plan.steps:
        title = plan_step_title(step.step, step.phase)
        if step.unknown:
            rows.append([step.phase, title, "", f"not known yet: {step.unknown}", ""])
        groups: dict[tuple[str, str, str], list[str]] = {}
        for change in step.changes:
            word = f"requires {change.word.value}" if change.word else ""
            basis = "assumed" if change.host in step.unpredictable_hosts else ""
            groups.setdefault((sentence(change), basis, word), []).append(change.host)
        for (what, *notes), hosts in groups.items():
            rows.append([step.phase, title, ", ".join(hosts), what, ", ".join(filter(None, notes))])
        if not step.changes and not step.unknown:
            rows.append([step.phase, title, "", "nothing to change", ""])
    return Table(["phase", "step", "host", "change", "note"], rows)


def cost_table(plan: Plan) -> Table:
    """Render the machines' hourly or monthly costs as a table."""
    monthly = any(cost.monthly for cost in plan.costs)

    def total(costs: Sequence[Cost]) -> str:
        if not all(cost.priced for cost in costs):
            return "not known"
        if monthly:
            return f"{sum(cost.monthly for cost in costs):.2f}"
        return f"{sum(cost.hourly for cost in costs):.3f}"

    rows = [[cost.name, cost.what, "new" if cost.new else "existing", total([cost])] for cost in plan.costs]
    new_costs = [cost for cost in plan.costs if cost.new]
    totals = [
        ["new", format_count(len(new_costs), "machine"), "", total(new_costs)],
        ["total", format_count(len(plan.costs), "machine"), "", total(plan.costs)],
    ]
    return Table(["node", "machine", "status", "per month" if monthly else "per hour"], [*rows, *totals])


def summary(plan: Plan) -> str:
    """Sum up a plan in one line."""
    parts = []
    if plan.changes:
        hosts = {change.host for _, change in plan.changes} - {"cluster", "here"}
        where = f" on {format_count(len(hosts), 'host')}" if hosts else ""  # cluster-wide changes have no host
        parts.append(format_count(len(plan.changes), "change") + where)
    unknown_steps = [step for step in plan.steps if step.unknown]
    unknown_cells = sum(len(review.unknown_cells) for review in plan.reviews.values())
    added_cells = [step for step in unknown_steps if step.phase not in plan.reviews and step.step.startswith("cell ")]
    unknown_cells += len(added_cells)
    if unknown_cells:
        parts.append(f"{format_count(unknown_cells, 'cell')} with unknown effects")
        unknown_steps = [step for step in unknown_steps if step.phase not in plan.reviews and step not in added_cells]
    if not parts:
        parts.append("nothing to change")
    if unknown_steps:
        parts.append(f"{format_count(len(unknown_steps), 'step')} not known yet")
    return ", ".join(parts)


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


def refuse_plan_mismatch(plan: Plan, phase: str, step: str, mismatch: Mismatch) -> None:
    """Raise :class:`PlanMismatch` if a step's changes differ from the plan. The step has not started yet."""
    if not mismatch:
        return
    planned = plan.step(phase, step)
    lines: Sequence[str] = [
        *(f"not planned: {change.host}: {sentence(change)}" for change in mismatch.extra),
        *(f"planned, and no longer needed: {change.host}: {sentence(change)}" for change in mismatch.missing),
    ]
    unknown = planned.unknown if planned else ""
    raise PlanMismatch(
        "the cluster has changed since the plan was made; this step was not started",
        where=f"{phase}, {step}",
        wanted=f"only the changes in plan {plan.digest[:23]}"
        + (f" (none for this step: {unknown})" if unknown else ""),
        seen="\n".join(lines[:20]),
        next="swarmbook plan PARAMS --out FILE; review the new plan, then: swarmbook run --plan FILE",
    )
