"""The faults, and how each is injected."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from swarmbook.components.endpoint.switch import switch_writer
from swarmbook.phases.drill import stalls
from swarmbook.phases.drill.lab import DrillLab

#: The longest acceptable write pause, in seconds, that a fault in one member, session or process may cause.
MAX_PAUSE_S = 15.0


@dataclass(frozen=True)
class Fault:
    """A fault that a drill can inject.

    Args:
        description: Its title.
        inject: Injects the fault, reverts whatever does not recover by itself, and returns the nodes whose members are
            expected to stop serving. A function that returns no nodes must itself verify that the fault took effect.
        seconds: The duration of the workload.
        symptoms: The symptoms that operators and applications observe.
        automatic_recovery: The automatic recovery.
        manual_action: The manual action that is required.
        target_s: The target for the longest time without a commit; None if there is no target.
        limit_s: The drill fails if commits pause for longer than this. None if the fault stops a majority of the
            members or is exempt from the limit.
        needs_corrections: The stock server would evict the writer.
    """

    description: str
    inject: Callable[[DrillLab], Iterable[str]]
    seconds: float
    symptoms: str
    automatic_recovery: str
    manual_action: str = "None."
    target_s: float | None = None
    limit_s: float | None = MAX_PAUSE_S
    needs_corrections: bool = False


def _switch_writer(lab: DrillLab) -> list[str]:
    switch_writer(lab.book, lab.other)
    return []


def _signal_writer(verb: str, lab: DrillLab) -> list[str]:
    lab.member(verb, lab.writer)
    return [lab.writer]


def _signal_reader(verb: str, lab: DrillLab) -> list[str]:
    lab.member(verb, lab.other)
    return [lab.other]


def _pause_writer(lab: DrillLab) -> list[str]:
    lab.member("pause", lab.writer)
    try:
        lab.sleep(8)
    finally:
        lab.member("unpause", lab.writer)
    return [lab.writer]


def _kill_two(lab: DrillLab) -> list[str]:
    lab.member("kill", lab.writer)
    lab.member("kill", lab.other)
    return [lab.writer, lab.other]


def _kill_all(lab: DrillLab) -> list[str]:
    for node in lab.nodes:
        lab.member("kill", node)
    return lab.nodes


def _power_off_writer(lab: DrillLab) -> list[str]:
    lab.power_off(lab.writer)
    try:
        lab.sleep(20)
    finally:
        lab.power_on(lab.writer)
    return [lab.writer]


def _power_off_all(lab: DrillLab) -> list[str]:
    boot_order = lab.rng.sample(lab.book.params.nodes, len(lab.book.params.nodes))
    try:
        lab.power_off(*boot_order)
    finally:
        lab.power_on(*boot_order)
    return lab.nodes


def _staggered_outage(lab: DrillLab) -> list[str]:
    readers = [node for node in lab.nodes if node != lab.writer]
    for node in readers:  # Lock the readers, so that they receive the writer's commits but cannot apply them.
        lab.sql_as_agent(node, "FLUSH TABLES WITH READ LOCK; DO SLEEP(60)")
    lab.sleep(3)
    lab.power_off(lab.writer)
    try:
        lab.sleep(12)
        for node in readers:
            lab.member("kill", node)
        lab.sleep(25)
    finally:
        lab.power_on(lab.writer)
    return lab.nodes


def _disconnect_writer(lab: DrillLab, seconds: float = 15, inwards: bool = True, outwards: bool = True) -> list[str]:
    with lab.drop_traffic(lab.writer, inwards=inwards, outwards=outwards):
        lab.sleep(seconds)
    return [lab.writer]


def _flap(lab: DrillLab) -> list[str]:
    for _ in range(5):
        with lab.drop_traffic(lab.writer):
            lab.sleep(lab.rng.uniform(0.3, 3))
        lab.sleep(lab.rng.uniform(0.3, 3))
    return []


def _kill_leader_engine(lab: DrillLab) -> list[str]:
    lab.kill_engine(lab.leader)
    return [lab.leader] if lab.leader in lab.nodes else []


def _kill_all_consul(lab: DrillLab) -> list[str]:
    for node in lab.book.params.nodes:
        lab.kill_consul(node)
    return []


def _kill_consul_leader(lab: DrillLab) -> list[str]:
    lab.kill_consul(lab.consul_leader())
    return []


def _kill_joiner(lab: DrillLab) -> list[str]:
    lab.force_full_transfer(lab.other)
    lab.wait_for_transfer(lab.other)
    lab.sleep(lab.rng.uniform(0, 2))
    lab.member("kill", lab.other)
    return [lab.other]


def _kill_donor(lab: DrillLab) -> list[str]:
    lab.force_full_transfer(lab.other)
    donor = lab.donor()
    lab.member("kill", donor)
    return [lab.other, donor]


def _alter_table(lab: DrillLab) -> list[str]:
    lab.sql(
        lab.writer,
        "CREATE TABLE swarmbook_drill (id INT PRIMARY KEY, word CHAR(100)) SELECT seq AS id, 'drill' AS word FROM seq_1_to_200000",
    )
    try:
        lab.sql(lab.writer, "ALTER TABLE swarmbook_drill ADD COLUMN more INT DEFAULT 1, ALGORITHM=COPY")
    finally:
        lab.sql(lab.writer, "DROP TABLE swarmbook_drill")
    return []


def _kill_during_large_transaction(lab: DrillLab) -> list[str]:
    lab.sql(lab.writer, "CREATE TABLE swarmbook_drill (id INT PRIMARY KEY, word CHAR(100))")
    insert = "INSERT INTO swarmbook_drill SELECT seq, repeat('x', 100) FROM seq_1_to_1500000"
    lab.sql_in_background(lab.writer, insert)
    lab.wait_for_rows(lab.writer, "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%seq_1%'")
    lab.sleep(lab.rng.uniform(1, 6))
    lab.member("kill", lab.writer)
    lab.retry_sql(lab.third, "DROP TABLE swarmbook_drill")
    return [lab.writer]


_FREE_DISK = "Free some disk space. If `swarmbook status` then shows a swarm error, restart Docker on that node."

#: The faults by name, in the order in which they are run.
FAULTS: Mapping[str, Fault] = {
    "switch": Fault(
        "Planned writer switchover",
        inject=_switch_writer,
        seconds=20,
        symptoms="Writes pause briefly. Clients of the old writer are disconnected and must reconnect.",
        automatic_recovery="`swarmbook switch-writer` waits for the chosen member to catch up, and then makes it the writer.",
        target_s=0.5,
    ),
    "stop": Fault(
        "The writer shuts down cleanly",
        inject=partial(_signal_writer, "stop"),
        seconds=40,
        symptoms="Writes pause until a new writer is elected.",
        automatic_recovery="The swarm restarts the stopped member, which catches up by IST.",
    ),
    "kill": Fault(
        "The writer is killed",
        inject=partial(_signal_writer, "kill"),
        seconds=40,
        symptoms="Writes pause until a new writer is elected. A client whose `COMMIT` was interrupted cannot tell whether it succeeded.",
        automatic_recovery="The swarm restarts the killed member, which catches up by IST.",
        target_s=2.5,
    ),
    "kill-reader": Fault(
        "A reader is killed",
        inject=partial(_signal_reader, "kill"),
        seconds=30,
        symptoms="Writes pause until the other members detect the failure. Clients of the killed member must reconnect.",
        automatic_recovery="The swarm restarts the member, which catches up by IST.",
    ),
    "pause": Fault(
        "The writer freezes for 8 s",
        inject=_pause_writer,
        seconds=50,
        symptoms="Writes pause until a new writer is elected. The old writer can no longer commit.",
        automatic_recovery="The other members evict the writer after `evs.suspect_timeout`. "
        "The old writer rejoins when it resumes.",
    ),
    "two": Fault(
        "The writer and one other member are killed",
        inject=_kill_two,
        seconds=60,
        symptoms="Reads and writes fail, because the remaining member has no quorum.",
        automatic_recovery="The swarm restarts both members. "
        "The third member stops MariaDB, and all three resume from the highest sequence number among them.",
        manual_action="None. If the members cannot restart, run `swarmbook recover`.",
        limit_s=None,
    ),
    "all": Fault(
        "All members are killed",
        inject=_kill_all,
        seconds=80,
        symptoms="The database is unavailable until all members have restarted.",
        automatic_recovery="The swarm restarts the members, which resume together from the highest sequence number among them.",
        manual_action="None. If a member cannot restart, run `swarmbook recover`.",
        limit_s=None,
    ),
    "machine": Fault(
        "The writer's node loses power for 20 s",
        inject=_power_off_writer,
        seconds=80,
        symptoms="Writes pause until a new writer is elected. "
        "Clients that connected through the failed node must use another node.",
        automatic_recovery="When the node is back, its member catches up by IST.",
        target_s=8.0,
    ),
    "power": Fault(
        "All nodes lose power and restart in random order",
        inject=_power_off_all,
        seconds=140,
        symptoms="The cluster is unavailable until the nodes are back.",
        automatic_recovery="Docker, the swarm and Consul start at boot. "
        "Once all members are back, they resume from the highest sequence number among them.",
        manual_action="None. If a node does not come back, run `swarmbook recover`.",
        limit_s=None,
    ),
    "staggered": Fault(
        "The writer fails while the readers lag, and then the readers fail and return first",
        inject=_staggered_outage,
        seconds=160,
        symptoms="The database is unavailable until the writer's node is back. "
        "`swarmbook status` shows that the readers are waiting.",
        automatic_recovery="Only the writer has the latest commits on disk, so the cluster resumes when the writer returns.",
        manual_action="Bring the writer's node back. If that is impossible, run `swarmbook recover`.",
        limit_s=None,
    ),
    "cut": Fault(
        "The writer's node is disconnected for 15 s",
        inject=_disconnect_writer,
        seconds=110,
        symptoms="Writes pause until a new writer is elected. The isolated member has no quorum and refuses writes. "
        "Clients that connected through its node hang until they time out.",
        automatic_recovery="When the network is restored, the swarm restarts the node's containers, and its member catches up by IST.",
    ),
    "deaf": Fault(
        "The writer's node cannot receive packets for 15 s",
        inject=partial(_disconnect_writer, outwards=False),
        seconds=110,
        symptoms="Writes pause until a new writer is elected. "
        "Clients that connected through the affected node hang until they time out.",
        automatic_recovery="The other members evict the writer, although they still receive its messages.",
    ),
    "mute": Fault(
        "The writer's node cannot send packets for 15 s",
        inject=partial(_disconnect_writer, inwards=False),
        seconds=110,
        symptoms="Writes pause until a new writer is elected. "
        "Clients that connected through the affected node hang until they time out.",
        automatic_recovery="The other members evict the old writer.",
    ),
    "flap": Fault(
        "The writer's network link drops five times, for up to 3 s each",
        inject=_flap,
        seconds=110,
        symptoms="Writes pause, and the writer may change.",
        automatic_recovery="The cluster tolerates interruptions shorter than `evs.suspect_timeout`. "
        "After a longer interruption, the other members elect a new writer. "
        "The drill's five drops must stay within its limit, but on a link that keeps failing, pauses can add up to more than 15 s.",
        manual_action="Repair the network link.",
    ),
    "leader": Fault(
        "Docker is killed on the swarm leader",
        inject=_kill_leader_engine,
        seconds=60,
        symptoms="All containers on that node stop. If the writer ran there, writes pause until a new writer is elected.",
        automatic_recovery="The swarm managers elect a new leader. systemd restarts Docker, and the swarm restarts the node's containers.",
    ),
    "consul": Fault(
        "All Consul servers are killed",
        inject=_kill_all_consul,
        seconds=40,
        symptoms="Consul cannot register or resolve services for a few seconds. "
        "The database and the endpoint keep working, because they do not depend on Consul.",
        automatic_recovery="The swarm restarts the servers, which load their saved state and elect a leader.",
    ),
    "consul-leader": Fault(
        "The Consul leader is killed",
        inject=_kill_consul_leader,
        seconds=40,
        symptoms="Consul cannot register services for a few seconds, but still resolves existing services. "
        "The database keeps working.",
        automatic_recovery="The other servers elect a new leader, and the swarm restarts the killed server.",
    ),
    "disk": Fault(
        "The writer's data disk is full for 25 s",
        inject=partial(stalls.fill_disk, "writer"),
        seconds=90,
        symptoms="Writes pause until a new writer is elected.",
        automatic_recovery="The member leaves the cluster, and rejoins when its disk has space.",
        manual_action=_FREE_DISK,
    ),
    "disk-reader": Fault(
        "A reader's data disk is full for 25 s",
        inject=partial(stalls.fill_disk, "reader"),
        seconds=90,
        symptoms="Writes pause until the member has left.",
        automatic_recovery="It rejoins when its disk has space.",
        manual_action=_FREE_DISK,
    ),
    "hung-disk": Fault(
        "The writer's data disk hangs for 25 s",
        inject=stalls.hang_disk,
        seconds=90,
        symptoms="Writes pause until a new writer is elected.",
        automatic_recovery="The member leaves, and rejoins when its disk responds.",
    ),
    "hung-server": Fault(
        "The writer's server hangs",
        inject=stalls.hang_server,
        seconds=60,
        symptoms="Writes pause until a new writer is elected.",
        automatic_recovery="The agent kills the server, and the swarm restarts the member.",
    ),
    "hung-agent": Fault(
        "The writer's agent hangs",
        inject=stalls.hang_agent,
        seconds=60,
        symptoms="New connections wait.",
        automatic_recovery="The supervisor restarts the agent.",
    ),
    "hung-proxy": Fault(
        "HAProxy hangs on every node",
        inject=stalls.hang_proxies,
        seconds=60,
        symptoms="Connections hang, and are then closed.",
        automatic_recovery="A watchdog in each container restarts HAProxy.",
    ),
    "dump": Fault(
        "A dump locks a reader's tables for 25 s",
        inject=stalls.dump_on_reader,
        seconds=90,
        symptoms="Writes pause until the reader suspends its flow control.",
        automatic_recovery="The dump finishes, and the reader catches up.",
    ),
    "handover": Fault(
        "A long statement blocks a switchover",
        inject=stalls.block_handover,
        seconds=60,
        symptoms="Writes pause, and clients must reconnect.",
        automatic_recovery="The switchover is withdrawn, and its error names the session.",
    ),
    "read-lock": Fault(
        "A session takes the writer's global read lock",
        inject=stalls.lock_writer,
        seconds=60,
        symptoms="Writes pause.",
        automatic_recovery="The agent kills the session.",
    ),
    "definer": Fault(
        "The application names root as a view's definer",
        inject=stalls.create_view_with_root_definer,
        seconds=40,
        symptoms="The statement succeeds.",
        automatic_recovery="The view belongs to the application's account.",
        needs_corrections=True,
    ),
    "outvoted": Fault(
        "Both readers fail to apply a commit",
        inject=stalls.make_writer_inconsistent,
        seconds=120,
        symptoms="The cluster discards that commit, and elects a new writer.",
        automatic_recovery="The old writer sets its data aside, and rejoins. The drill checks that this data has the commit, and deletes it.",
        manual_action="Outside a drill, find the commit with `swarmbook set-aside PARAMS`.",
    ),
    "cpu": Fault(
        "All members are short of CPU time for 50 s",
        inject=stalls.overload_cpu,
        seconds=90,
        symptoms="Commits are slow.",
        automatic_recovery="No member is evicted.",
    ),
    "joiner": Fault(
        "A joiner is killed during a full state transfer",
        inject=_kill_joiner,
        seconds=80,
        symptoms="Writes pause until the other members detect the failure.",
        automatic_recovery="The joiner restarts, discards the partial copy, and requests a new state transfer.",
    ),
    "donor": Fault(
        "A donor is killed during a full state transfer",
        inject=_kill_donor,
        seconds=100,
        symptoms="Writes pause until the other members detect the failure. Clients of the donor must reconnect.",
        automatic_recovery="The joiner discards the partial copy, and requests a state transfer from another donor.",
        limit_s=None,
    ),
    "schema": Fault(
        "A table of 200,000 rows is altered under load",
        inject=_alter_table,
        seconds=40,
        symptoms="Writes pause until the schema change finishes.",
        automatic_recovery="Galera runs the change on all members at once (total order isolation).",
        manual_action="For large tables, use `swarmbook alter`.",
        limit_s=None,
    ),
    "big": Fault(
        "The writer is killed during a transaction of 1.5 million rows",
        inject=_kill_during_large_transaction,
        seconds=80,
        symptoms="Writes pause until a new writer is elected.",
        automatic_recovery="The uncommitted transaction is rolled back.",
        manual_action="Split large changes into smaller transactions.",
        limit_s=None,
    ),
}

#: The faults in which no member is lost. Only in these do two members keep quorum.
KEEPS_QUORUM = frozenset(
    {
        "switch",
        "stop",
        "consul",
        "consul-leader",
        "hung-agent",
        "hung-proxy",
        "dump",
        "handover",
        "read-lock",
        "definer",
        "cpu",
    }
)

#: Faults that a drill cannot inject into containers, each with the reason.
UNCOVERED_FAULTS: Mapping[str, str] = {
    "Clock jumps": "Lab nodes share the control host's clock.",
    "Certificate expiry": (
        "`tests/live/test_expired_certificates.py` shows that existing connections keep working, but new connections fail with *certificate has expired*. "
        "`swarmbook run` renews the certificates. `swarmbook verify` and `swarmbook status` warn before they expire."
    ),
    "Loss of unsynced disk writes": (
        "Lab disks are files on the control host, so unsynced writes survive when a node is killed. "
        "`tests/live/test_unsynced_writes.py` discards those writes, and checks that no acknowledged commit is lost."
    ),
}
