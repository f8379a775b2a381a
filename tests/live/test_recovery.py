"""Power cuts and outages: when members resume by themselves, and what an operator decides.

Several of these tests confirm the simulator's assumptions about Galera; docs/internals/startup-simulator.md lists which.
"""

import re
import signal
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from swarmbook.phases.set_aside.rows import DIRECTORY_ROWS_FILE

from .conftest import Lab, Machine, until
from .set_aside import compare, directories
from .writer import SQL, Writer, ask

NODES = ["r1", "r2", "r3"]
#: Seconds allowed for restarted machines to serve again. The limit is generous, so that slow computers pass.
RESUME_TIMEOUT_S = 300
MEMBER = "$(docker ps -q --filter name=galera_r)"
SUSPECT_TIMEOUT = "SHOW VARIABLES LIKE 'wsrep_provider_evs_suspect_timeout'"
RAISE_TIMEOUTS = (
    "SET GLOBAL wsrep_provider_evs_inactive_timeout = 30; SET GLOBAL wsrep_provider_evs_suspect_timeout = 12"
)
#: A member's datadir on its machine.
DATA = "/var/lib/docker/volumes/galera-data/_data/data"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=3, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=240)


def states(lab: Lab) -> dict[str, str]:
    rows = lab.book("status", "--json").json
    return {row["node"]: row.get("galera", "") for row in rows}


def as_root(lab: Lab, node: str, query: str) -> str:
    return lab.machine(node).try_sh(f'docker exec {MEMBER} mariadb -N -e "{query}"')[1]


def power_cut(lab: Lab, nodes: Sequence[str]) -> None:
    """Kill the machines without a clean shutdown, so that nothing is flushed or announced."""
    for node in nodes:
        lab.docker.api.kill(lab.machine(node).inspect()["Id"])


def all_accept_logins(lab: Lab) -> bool:
    try:
        return all(ask(lab, node, "SELECT 1") for node in lab.params["nodes"])
    except pymysql.MySQLError, OSError:
        return False


def wait_until_all_serve(lab: Lab) -> None:
    # Try the logins first, because polling `swarmbook status` takes a core away from the members.
    until(
        lambda: all_accept_logins(lab) and set(states(lab).values()) == {"Synced, Primary"},
        timeout=RESUME_TIMEOUT_S,
        pause=2,
        why=lambda: f"not all serve: {states(lab)}",
    )


def count_rows(lab: Lab) -> int:
    if not ask(lab, NODES[0], "SHOW TABLES LIKE 'rows_written'"):
        return 0
    return int(ask(lab, NODES[0], "SELECT COUNT(*) FROM app.rows_written")[0][0])


@pytest.mark.long
def test_all_members_resume_automatically_after_a_power_cut(lab: Lab) -> None:
    lab.ensure_built()
    with Writer(lab, NODES) as writer:
        until(lambda: len(writer.acknowledged) > 20)
    before = count_rows(lab)
    power_cut(lab, NODES)
    for node in ("r3", "r1", "r2"):
        lab.machine(node).start()
    wait_until_all_serve(lab)
    assert count_rows(lab) == before, "nothing that was acknowledged may be gone"
    lab.book("run", "--from", "07").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


@pytest.mark.long
def test_a_member_that_was_scaled_to_zero_is_reported_and_started_again(lab):
    lab.ensure_built()
    lab.machine("r1").sh("docker service scale --detach galera_r1=0")
    until(lambda: states(lab)["r1"] == "no member")
    lab.book("recover").refused(3, "galera_r1", "swarmbook run PARAMS --from 07")
    lab.book("run", "--from", "07").expect(0)
    wait_until_all_serve(lab)


@pytest.mark.long
def test_a_donor_failure_detected_late_by_one_member_does_not_stop_the_cluster(lab: Lab) -> None:
    """The joiner must stay until the group evicts the donor, or the third member permanently loses quorum."""
    lab.ensure_built()
    lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}")
    donor = until(
        lambda: next(
            (node for node in NODES if "Donor" in as_root(lab, node, "SHOW STATUS LIKE 'wsrep_local_state_comment'")),
            "",
        )
    )
    third = next(node for node in NODES if node not in (donor, "r3"))
    # Simulate a member that restarts its timer when another member reports the unresponsive donor.
    assert "ERROR" not in as_root(lab, third, RAISE_TIMEOUTS)
    lab.machine(donor).sh(f"docker kill {MEMBER}")
    wait_until_all_serve(lab)


def start_state_transfer(lab: Lab) -> str:
    """Delete r3's data, and return the donor while the state transfer is in progress."""

    def try_transfer() -> str:
        """Start a transfer and return its donor, or "" if it finished before it was observed."""
        lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}/*")
        lab.machine("r3").sh(f"timeout {RESUME_TIMEOUT_S} sh -c 'until [ -d {DATA}/.sst ]; do sleep 0.05; done'")
        state = "SHOW STATUS LIKE 'wsrep_local_state_comment'"
        return next((node for node in NODES[:2] if "Donor" in ask(lab, node, state)[0][1]), "")

    donor: str = until(try_transfer)
    return donor


@pytest.mark.long
def test_the_cluster_recovers_automatically_from_a_power_cut_during_a_state_transfer(lab: Lab) -> None:
    lab.ensure_built()
    before = count_rows(lab)
    start_state_transfer(lab)
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    wait_until_all_serve(lab)
    assert count_rows(lab) == before


@pytest.mark.long
def test_a_member_failure_with_unequal_suspect_timeouts_does_not_stop_the_cluster(lab: Lab) -> None:
    """r3 is killed. r1 has the shorter timeout, but must wait for r2, because neither has quorum alone.

    r3's new container starts before r1 and r2 agree on the failure, and must wait too. Joining at that time has been
    observed to stop all members permanently.
    """
    lab.ensure_built()
    agent = "pkill -{} -f [g]alera.agent"
    until(lambda: float(ask(lab, "r1", SUSPECT_TIMEOUT)[0][1]) <= 2)
    # Freeze the agent, which would otherwise shorten the timeout again.
    lab.machine("r2").sh(agent.format("STOP"))
    try:
        assert "ERROR" not in as_root(lab, "r2", RAISE_TIMEOUTS)
        lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}/*")
        until(lambda: ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    finally:
        lab.machine("r2").sh(agent.format("CONT"))
    wait_until_all_serve(lab)


def link_commands(lab, node):
    """Return the commands that break and repair a member's link to the other members."""
    pid = lab.machine(node).sh(f"docker inspect -f {{{{.State.Pid}}}} {MEMBER}")
    iptables = f"nsenter -t {pid} -n iptables"
    rule = "-p tcp -m multiport --ports 4567 ! --tcp-flags RST RST -j REJECT --reject-with tcp-reset"
    return f"{iptables} -I INPUT {rule} && {iptables} -I OUTPUT {rule}", f"{iptables} -F"


@pytest.mark.long
def test_a_joiner_that_is_lost_during_the_membership_change_is_dropped_before_the_install_timeout(lab):
    """r3 asks to rejoin while r2 is frozen, so the change cannot finish before r3 is disconnected again."""
    lab.ensure_built()
    wait_until_all_serve(lab)
    r3, (disconnect, reconnect) = lab.machine("r3"), link_commands(lab, "r3")

    def status(name):
        return as_root(lab, "r1", f"SHOW STATUS LIKE 'wsrep_{name}'").split()[1]

    def suspect_timeouts():
        return {float(as_root(lab, node, SUSPECT_TIMEOUT).split()[1]) for node in NODES[:2]}

    def interrupt_a_join():
        r3.sh(reconnect)
        until(lambda: status("cluster_size") == "3" and states(lab)["r3"] == "Synced, Primary")
        r3.sh(disconnect)
        until(lambda: status("cluster_size") == "2" and suspect_timeouts() == {5})
        time.sleep(3)  # until r3 may rejoin
        with ThreadPoolExecutor() as pool:
            pool.submit(lab.machine("r2").sh, "pkill -STOP -x mariadbd; sleep 3; pkill -CONT -x mariadbd")
            r3.sh(f"sleep 0.5; {reconnect}; sleep 2; {disconnect}")
        time.sleep(1)  # a change that is not stuck ends in this time
        return (status("evs_state"), status("cluster_size")) == ("GATHER", "2")

    def expired_timers():
        return lab.machine("r1").sh(f"docker logs {MEMBER} 2>&1").count("install timer expired")

    try:
        before = expired_timers()
        until(lambda: suspect_timeouts() == {2})
        as_root(lab, "r2", "SET GLOBAL wsrep_desync = ON")  # keeps the long timeouts, so that r2 is not evicted
        until(interrupt_a_join)
        until(lambda: status("evs_state") == "OPERATIONAL")
        assert (status("cluster_status"), status("cluster_size"), expired_timers()) == ("Primary", "2", before)
    finally:
        r3.sh(reconnect)
        as_root(lab, "r2", "SET GLOBAL wsrep_desync = OFF")
    wait_until_all_serve(lab)


@pytest.mark.long
def test_a_donor_and_a_joiner_that_are_killed_together_recover_automatically(lab: Lab) -> None:
    """The third member loses quorum and waits. The joiner has no data, but is still part of the primary component."""
    lab.ensure_built()
    before = count_rows(lab)
    donor = start_state_transfer(lab)
    for node in ("r3", donor):
        lab.machine(node).sh(f"docker kill {MEMBER}")
    wait_until_all_serve(lab)
    assert count_rows(lab) == before


@pytest.mark.long
def test_an_engine_unresponsive_for_half_a_minute_keeps_its_containers(lab: Lab) -> None:
    """With Docker's defaults, the node would be marked down after 15 s, and the swarm would restart its database."""
    lab.ensure_built()
    machine = lab.machine("r3")
    before = machine.sh("docker ps -q --no-trunc")
    assert len(before.split()) >= 2
    engine = machine.sh("pidof dockerd").strip()
    machine.sh(f"kill -STOP {engine}; sleep 30; kill -CONT {engine}")
    lab.book("run", "--only", "03").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]
    assert machine.sh("docker ps -q --no-trunc") == before


def wait_for_log(lab: Lab, text: str, *nodes: str) -> None:
    """Wait until the member's log on any of these nodes contains the text."""
    log = f"docker logs {MEMBER} 2>&1"
    until(
        lambda: any(text in lab.machine(node).try_sh(log)[1] for node in nodes),
        timeout=RESUME_TIMEOUT_S,
        pause=2,
        why=lambda: lab.machine(nodes[0]).try_sh(f"{log} | tail")[1],
    )


def stage_staggered_outage(lab: Lab) -> None:
    """Cut r1's power. Once the other members have formed a primary component without r1, cut their power too."""
    power_cut(lab, ["r1"])
    view = f"grep -c ^member: {DATA}/gvwstate.dat"
    until(lambda: all(lab.machine(node).sh(view) == "2" for node in ("r2", "r3")), pause=0.5)
    power_cut(lab, ["r2", "r3"])
    start(lab, "r2", "r3")
    for node in ("r2", "r3"):
        wait_for_log(lab, "waiting for galera-r1.", node)


def start(lab: Lab, *nodes: str) -> None:
    for node in nodes:
        lab.machine(node).start()


def recover_from(lab: Lab, node: str, text: str = "LOSE UNKNOWN") -> None:
    """Force a recovery from one member, and confirm the data loss as an operator would."""
    refusal = lab.book("recover", "--member", node, "--yes").refused(2, text)
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", refusal.output)
    assert digest, refusal
    lab.book("recover", "--member", node, "--approve", digest[1]).expect(0)


def cluster_uuid(lab: Lab, node: str) -> str:
    return str(ask(lab, node, "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")[0][1])


def insert(lab: Lab, node: str, ids: range) -> None:
    """Insert rows, each in its own transaction."""
    assert not as_root(lab, node, "; ".join(f"INSERT INTO app.early VALUES ({each})" for each in ids))


def apply_only_on_r1(lab: Lab, ids: range) -> None:
    """Commit rows that r2 and r3 receive but do not apply. The remedies spare the locks of the account mysql."""
    as_root(lab, "r1", "CREATE OR REPLACE TABLE app.early (id INT PRIMARY KEY)")
    until(lambda: all(ask(lab, node, "SHOW TABLES LIKE 'early'") for node in NODES))
    for node in ("r2", "r3"):
        lab.machine(node).sh(
            f"docker exec -d -u mysql {MEMBER} mariadb -e 'FLUSH TABLES WITH READ LOCK; DO SLEEP(600)'"
        )
        until(lambda node=node: "DO SLEEP" in as_root(lab, node, "SHOW PROCESSLIST"))
    insert(lab, "r1", ids)


def assert_ids_everywhere(lab: Lab, ids: range) -> None:
    for node in NODES:
        assert [row[0] for row in ask(lab, node, "SELECT id FROM app.early ORDER BY id")] == list(ids), node


def remove_diverged_data(lab: Lab) -> list[str]:
    """Remove the datadirs that members have set aside; return their nodes."""
    aside = f"{DATA.removesuffix('data')}forked-*"
    return [node for node in NODES if lab.machine(node).try_sh(f"test -d {aside}/mysql && rm -r {aside}")[0] == 0]


def test_no_commit_is_lost_when_the_member_with_the_latest_commits_restarts_last(lab: Lab) -> None:
    """Ten acknowledged commits exist only on r1. r2 and r3 formed the last primary component, and restart first."""
    lab.ensure_built()
    before = cluster_uuid(lab, "r1")
    apply_only_on_r1(lab, range(10))
    stage_staggered_outage(lab)
    status = lab.book("status")
    assert "r2: waiting for galera-r1" in status.output and "swarmbook recover" in status.output, status
    metrics = lab.machine("r2").sh(f"docker exec {MEMBER} curl -s 127.0.0.1:9200/metrics")
    assert 'swarmbook_member_waiting_for{member="galera-r1"} 1' in metrics
    start(lab, "r1")
    wait_until_all_serve(lab)
    assert_ids_everywhere(lab, range(10))
    assert cluster_uuid(lab, "r2") == before and not remove_diverged_data(lab)


@pytest.mark.long
def test_a_member_sets_aside_commits_that_a_forced_recovery_discarded(lab: Lab) -> None:
    """r1 returns with discarded commits, but with a lower seqno than the cluster's.

    If the recovery had kept the cluster UUID, Galera would send r1 only an IST, and r1 would keep those commits.
    """
    lab.ensure_built()
    before = cluster_uuid(lab, "r1")
    apply_only_on_r1(lab, range(10))
    stage_staggered_outage(lab)
    lab.book("recover").refused(
        3, "no report from r1", "r2 would lose an unknown number", "swarmbook explain recovery-undecided"
    )
    lab.book("recover", "--member", "r9").refused(2, "r9 has no Galera member", "r1, r2, r3")
    recover_from(lab, "r2")
    assert cluster_uuid(lab, "r2") == cluster_uuid(lab, "r3") != before
    insert(lab, "r2", range(100, 130))
    start(lab, "r1")
    wait_until_all_serve(lab)
    assert_ids_everywhere(lab, range(100, 130))
    lab.book("verify").refused(1, "forked-")
    assert lab.machine("r1").sh(f"cat {DATA}/../forked-*/set-aside-cause") == "forced-recovery"
    (directory,) = directories(lab)
    assert compare(lab, directory)[DIRECTORY_ROWS_FILE].count("INSERT INTO `app`.`early`") == 10
    assert remove_diverged_data(lab) == ["r1"]
    lab.book("verify").expect(0)


@pytest.mark.long
def test_a_forced_recovery_survives_a_second_outage(lab: Lab) -> None:
    """After a recovery from r2, all members restart. r1 has the highest seqno, but its history was discarded."""
    lab.ensure_built()
    apply_only_on_r1(lab, range(15))
    stage_staggered_outage(lab)
    recover_from(lab, "r2")
    insert(lab, "r2", range(100, 102))
    power_cut(lab, ["r2", "r3"])
    start(lab, *NODES)
    wait_until_all_serve(lab)
    assert_ids_everywhere(lab, range(100, 102))
    assert remove_diverged_data(lab) == ["r1"]


@pytest.mark.long
def test_members_with_discarded_commits_rejoin_by_sst(lab: Lab) -> None:
    """r1 is cut off but keeps running. r2 and r3 commit more rows and then fail. The operator recovers from r1."""
    lab.ensure_built()
    as_root(lab, "r1", "CREATE OR REPLACE TABLE app.early (id INT PRIMARY KEY)")
    until(lambda: all(ask(lab, node, "SHOW TABLES LIKE 'early'") for node in NODES))
    lab.machine("r1").signal_agent("STOP")  # otherwise the agent would kill the frozen server
    lab.machine("r1").sh(f"docker exec {MEMBER} pkill -STOP -x mariadbd")
    until(lambda: ask(lab, "r2", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    insert(lab, "r2", range(10))
    until(lambda: as_root(lab, "r3", "SELECT COUNT(*) FROM app.early") == "10")
    power_cut(lab, ["r2", "r3"])
    lab.machine("r1").sh(f"docker exec {MEMBER} pkill -CONT -x mariadbd")
    lab.machine("r1").signal_agent("CONT")
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=RESUME_TIMEOUT_S)
    recover_from(lab, "r1")
    insert(lab, "r1", range(100, 130))
    for node in ("r2", "r3"):
        lab.machine(node).start()
        until(lambda node=node: states(lab)[node] == "Synced, Primary", timeout=RESUME_TIMEOUT_S)
    assert_ids_everywhere(lab, range(100, 130))
    assert remove_diverged_data(lab) == ["r2", "r3"]


def stop_and_hold(lab: Lab) -> None:
    """Kill all members, and keep their next containers from resuming, as ``swarmbook recover`` does."""
    for node in NODES:
        lab.machine(node).sh(f"echo 9999999999 > {DATA}/../hold; docker exec {MEMBER} pkill -STOP -x mariadbd")
    for node in NODES:
        lab.machine(node).sh(f"docker kill {MEMBER}")
    for node in NODES:
        wait_for_log(lab, "swarmbook recover is comparing the members", node)


@pytest.mark.long
def test_a_saved_view_becomes_primary_only_when_all_its_servers_have_started(lab: Lab) -> None:
    """r3's agent reports that r3 is waiting to resume, but r3's supervisor is frozen and never starts the server."""
    lab.ensure_built()
    stop_and_hold(lab)
    signal_r3 = f"kill -{{}} $(docker inspect -f '{{{{{{{{.State.Pid}}}}}}}}' {MEMBER})"
    lab.machine("r3").sh(signal_r3.format("STOP"))
    try:
        for node in NODES:
            lab.machine(node).sh(f"rm {DATA}/../hold")
        for node in ("r1", "r2"):
            wait_for_log(lab, "stable", node)  # the two servers have formed a group
        time.sleep(10)  # longer than Galera takes to declare a group primary
        assert set(states(lab).values()) == {"starting"}
    finally:
        lab.machine("r3").sh(signal_r3.format("CONT"))
    wait_until_all_serve(lab)


@pytest.mark.long
def test_a_killed_recover_command_can_be_run_again_and_loses_no_data(lab: Lab) -> None:
    lab.ensure_built()
    before, uuid = count_rows(lab), cluster_uuid(lab, "r1")
    stop_and_hold(lab)
    lab.book("run", "--only", "07", wait_timeout=10).refused(
        3, "swarmbook recover PARAMS", "swarmbook explain nobody-serves"
    )
    data = DATA.removesuffix("/data")
    for node in NODES:
        lab.machine(node).sh(f"rm -f {data}/recover.used")
    first = lab.start("recover")
    first.until((lab.folder / "lock.json").exists)
    with first.held():
        lab.book("recover").refused(
            3, "LockHeld", f"process {first.process.pid}", "swarmbook explain somebody-works-on-it"
        )
    # The file `recover` exists only for a moment, so also look for `recover.used`.
    decided = f"test -e {data}/recover -o -e {data}/recover.used"
    first.until(lambda: any(lab.machine(node).try_sh(decided)[0] == 0 for node in NODES))
    first.process.send_signal(signal.SIGKILL)
    assert first.wait().code == -signal.SIGKILL
    until(lambda: not lab.kernels(), why=lambda: f"kernels left behind: {lab.kernels()}")
    lab.book("recover").expect(0, "Recover the cluster")
    wait_until_all_serve(lab)
    assert count_rows(lab) == before
    assert {cluster_uuid(lab, node) for node in NODES} == {uuid}
    for node in NODES:  # remove the hold files that this test wrote, because they do not expire
        lab.machine(node).sh(f"rm -f {data}/hold")
    lab.book("verify").expect(0)
    lab.book("recover").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


@pytest.mark.long
def test_members_that_all_stopped_cleanly_resume_by_themselves(lab: Lab) -> None:
    lab.ensure_built()
    before = count_rows(lab)
    for node in NODES:
        lab.machine(node).stop()
    start(lab, *NODES)
    wait_until_all_serve(lab)
    assert count_rows(lab) == before


@pytest.mark.long
def test_a_crash_during_a_schema_change_requires_an_operator_to_choose_a_member(lab: Lab) -> None:
    """Galera marks the data unsafe during a schema change, but InnoDB still has the replication position."""
    lab.ensure_built()
    before = count_rows(lab)
    ask(lab, "r1", "DROP TABLE IF EXISTS app.slow")
    as_root(lab, "r1", "CREATE TABLE app.slow (id INT PRIMARY KEY) SELECT seq AS id FROM app.seq_1_to_1000000")
    until(lambda: all(as_root(lab, node, "SELECT COUNT(*) FROM app.slow") == "1000000" for node in NODES))
    alter = "ALTER TABLE app.slow ADD word CHAR(128) AS (SHA2(REPEAT(id, 500), 512)) STORED, ALGORITHM=COPY"
    lab.machine("r1").sh(f"docker exec -d {MEMBER} mariadb -e '{alter}'")
    until(lambda: all("00000000-0000" in lab.machine(node).sh(f"cat {DATA}/grastate.dat") for node in NODES))
    power_cut(lab, NODES)
    start(lab, *NODES)
    wait_for_log(lab, "no member has data that Galera considers safe", "r1")
    # Recovery requires typing LOSE, because the other members may be ahead by the unfinished schema change.
    recover_from(lab, "r1", "LOSE")
    wait_until_all_serve(lab)
    assert count_rows(lab) == before and "r1" not in remove_diverged_data(lab)
    as_root(lab, "r1", "DROP TABLE app.slow")


@pytest.mark.long
def test_a_member_with_unreadable_data_reports_the_cause_and_rejoins_by_sst(lab: Lab) -> None:
    """After a power cut, r3's Aria log has an extra, unwritten page. r3 may have had the latest commits."""
    lab.ensure_built()
    before = count_rows(lab)
    lab.machine("r3").sh(
        f"docker exec {MEMBER} pkill -STOP mariadbd && truncate -s +8192 $(ls {DATA}/aria_log.0* | tail -n 1)"
    )
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    until(
        lambda: "Aria engine: log initialization failed" in lab.machine("r3").try_sh(f"docker logs {MEMBER} 2>&1")[1],
        timeout=RESUME_TIMEOUT_S,
        pause=0.5,
        why="its log does not name the cause",
    )
    lab.book("recover").refused(3, "no position is known for r3", "its log gives the reason", "--member NODE")
    recover_from(lab, "r1", "LOSE UNKNOWN typed at the prompt")
    wait_until_all_serve(lab)
    assert count_rows(lab) == before
    assert remove_diverged_data(lab) == ["r3"]
    lab.book("verify").expect(0)


@pytest.mark.long
def test_recover_reads_the_position_of_a_member_whose_container_cannot_start(lab: Lab) -> None:
    """On r3, another program binds the member's port at every boot, before the engine starts."""
    lab.ensure_built()
    before = count_rows(lab)
    lab.machine("r3").sh(
        f"printf '[Socket]\\nListenStream={SQL}\\n[Install]\\nWantedBy=sockets.target\\n' > /etc/systemd/system/taken.socket; "
        "printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > /etc/systemd/system/taken.service; systemctl -q enable taken.socket"
    )
    power_cut(lab, NODES)
    start(lab, *NODES)
    for node in NODES:
        lab.machine(node).wait_for_ssh()
    recovering = lab.start("recover")
    until(
        lambda: "Synced, Primary" in states(lab).values(),
        timeout=RESUME_TIMEOUT_S,
        why=lambda: f"{states(lab)}\n{recovering.output}",
    )
    assert states(lab)["r3"] != "Synced, Primary"
    lab.machine("r3").sh("systemctl -q disable --now taken.socket taken.service")
    recovering.wait().expect(0)
    wait_until_all_serve(lab)
    assert count_rows(lab) == before


@pytest.mark.long
def test_a_member_evicted_by_galera_is_restarted(lab: Lab) -> None:
    """Galera can evict a member that has never served, if the member's IST missed a write set (MDEV-36621)."""
    lab.ensure_built()
    machine, find_member = lab.machine("r2"), "docker ps -q --filter name=galera_r2"
    member = machine.sh(find_member).strip()
    # Remove the readiness marker, so that the health check treats the member as still starting and tolerates it.
    # The marker exists only after the first health check that follows the join.
    until(lambda: machine.try_sh(f"docker exec {member} rm /run/galera/ready")[0] == 0)
    machine.sh(f"docker exec {member} mariadb -e \"SET GLOBAL wsrep_cluster_address = ''\"")
    until(lambda: machine.sh(find_member).strip() not in ("", member), timeout=60, why=lambda: f"{states(lab)}")
    assert "cannot rejoin; sending SIGTERM" in machine.sh(f"docker logs {member} 2>&1")
    wait_until_all_serve(lab)


@pytest.mark.long
def test_recovery_from_a_surviving_member_works_without_a_swarm_leader(lab: Lab) -> None:
    lab.ensure_built()
    power_cut(lab, ["r2"])
    until(lambda: ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    power_cut(lab, ["r3"])
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=RESUME_TIMEOUT_S)
    recover_from(lab, "r1")
    until(lambda: states(lab)["r1"] == "Synced, Primary", why=lambda: f"{states(lab)}")
    start(lab, "r2", "r3")
    wait_until_all_serve(lab)
    assert not remove_diverged_data(lab)


@pytest.mark.long
def test_the_last_member_serves_after_two_clean_stops_but_not_after_two_power_cuts(lab: Lab) -> None:
    """After the two power cuts, the last member serves again only when both other nodes are back."""
    lab.ensure_built()

    def size() -> str:
        return str(ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1])

    for left, node in (("2", "r3"), ("1", "r2")):
        lab.machine(node).sh("systemctl stop docker docker.socket")
        until(lambda left=left: size() == left)
    ask(lab, "r1", "DROP TABLE IF EXISTS app.second")
    ask(lab, "r1", "CREATE TABLE app.second (id INT PRIMARY KEY) SELECT 1 AS id")
    assert ask(lab, "r1", "SELECT id FROM app.second") == [(1,)]
    until(lambda: lab.machine("r1").try_sh("docker node ls")[0] != 0, why="the swarm's last manager still takes orders")
    for node in ("r2", "r3"):
        lab.machine(node).sh("systemctl start docker")
    wait_until_all_serve(lab)

    power_cut(lab, ["r3"])
    until(lambda: size() == "2")
    power_cut(lab, ["r2"])
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=RESUME_TIMEOUT_S)
    with pytest.raises(pymysql.MySQLError):
        ask(lab, "r1", "SELECT id FROM app.second")
    lab.machine("r3").start()
    wait_for_log(lab, "waiting for galera-r2.", "r3")
    assert "non-Primary" in states(lab)["r1"], "the one that was lost first does not help by itself"
    lab.machine("r2").start()
    wait_until_all_serve(lab)


@pytest.mark.long
def test_the_last_running_member_waits_for_the_others_after_a_power_cut(lab: Lab) -> None:
    """Two members stop cleanly. The third is then the whole primary component, and loses power."""
    lab.ensure_built()
    before = count_rows(lab)
    for node in NODES[1:]:
        lab.machine(node).stop()
    power_cut(lab, NODES[:1])
    start(lab, "r1", "r2")
    wait_for_log(lab, "waiting for galera-r3.", "r1")
    start(lab, "r3")
    wait_until_all_serve(lab)
    assert count_rows(lab) == before


@pytest.mark.long
def test_a_swarm_without_a_leader_is_not_treated_as_empty(lab: Lab) -> None:
    """A manager that restarts without quorum lists no overlay and no services.

    The command that the error suggests restores the leader.
    """
    lab.ensure_built()
    for node in NODES[1:]:
        lab.machine(node).sh("systemctl stop docker docker.socket")
    lab.machine("r1").sh("systemctl restart docker && docker container prune -f")
    try:
        for phase in ("06", "07", "08"):
            lab.book("run", "--only", phase).refused(3, "swarmbook run PARAMS --to 03")
    finally:
        lab.book("run", "--to", "03").expect(0)
    lab.book("recover").expect(0)
    wait_until_all_serve(lab)


@pytest.mark.long
def test_a_single_member_cluster_restarts_after_every_kind_of_stop(make_lab: Callable[..., Lab]) -> None:
    lab = make_lab(["r1"], swarm_managers=1, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=240)
    lab.book("run").expect(0)
    machine: Machine = lab.machine("r1")
    for stop in (machine.stop, lambda: power_cut(lab, ["r1"]), machine.stop):
        stop()
        machine.start()
        wait_until_all_serve(lab)
    lab.book("verify").expect(0)
