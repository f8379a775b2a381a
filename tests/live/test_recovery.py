"""Power cuts and outages: what comes back by itself, what is decided, and what is not guessed."""

from __future__ import annotations

import re
import signal
from collections.abc import Callable, Sequence

import pymysql
import pytest

from .conftest import Lab, Machine, until
from .writer import SQL, Writer, ask

NODES = ["r1", "r2", "r3"]
#: Seconds in which machines that came back may take to serve again; a slow computer is no fault.
BACK_S = 300
MEMBER = "$(docker ps -q --filter name=galera_r)"
SUSPICION = "SHOW VARIABLES LIKE 'wsrep_provider_evs_suspect_timeout'"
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
    """Take the power from machines: nothing is said goodbye to, nothing is written."""
    for node in nodes:
        lab.docker.api.kill(lab.machine(node).inspect()["Id"])


def all_serve(lab: Lab) -> None:
    until(
        lambda: set(states(lab).values()) == {"Synced, Primary"},
        timeout=BACK_S,
        why=lambda: f"not all serve: {states(lab)}",
    )


def rows(lab: Lab) -> int:
    if not ask(lab, NODES[0], "SHOW TABLES LIKE 'rows_written'"):
        return 0
    return int(ask(lab, NODES[0], "SELECT COUNT(*) FROM app.rows_written")[0][0])


def test_after_a_power_cut_of_all_they_come_back_by_themselves(lab: Lab) -> None:
    lab.need()
    with Writer(lab, NODES) as writer:
        until(lambda: len(writer.acknowledged) > 20)
    before = rows(lab)
    power_cut(lab, NODES)
    for node in ("r3", "r1", "r2"):
        lab.machine(node).start()
    all_serve(lab)
    assert rows(lab) == before, "nothing that was acknowledged may be gone"
    lab.book("run", "--from", "07").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


@pytest.mark.long
def test_a_donor_that_one_member_misses_late_takes_no_one_with_it(lab: Lab) -> None:
    """Its joiner must not leave before the group has let go of it: the third member would be one of three, and stop for good."""
    lab.need()
    lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}")
    donor = until(
        lambda: next(
            (node for node in NODES if "Donor" in as_root(lab, node, "SHOW STATUS LIKE 'wsrep_local_state_comment'")),
            "",
        )
    )
    third = next(node for node in NODES if node not in (donor, "r3"))
    # As a member does that hears of the silence from another one, and starts to count again.
    late = "SET GLOBAL wsrep_provider_evs_inactive_timeout = 30; SET GLOBAL wsrep_provider_evs_suspect_timeout = 12"
    assert "ERROR" not in as_root(lab, third, late)
    lab.machine(donor).sh(f"docker kill {MEMBER}")
    all_serve(lab)


def transfer_begun(lab: Lab) -> str:
    """Throw away what the member on r3 has; return the donor, in the middle of the transfer."""

    def begun() -> str:
        """Begin it again where it was over before anyone looked."""
        lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}/*")
        lab.machine("r3").sh(f"timeout {BACK_S} sh -c 'until [ -d {DATA}/.sst ]; do sleep 0.05; done'")
        state = "SHOW STATUS LIKE 'wsrep_local_state_comment'"
        return next((node for node in NODES[:2] if "Donor" in ask(lab, node, state)[0][1]), "")

    donor: str = until(begun)
    return donor


@pytest.mark.long
def test_a_power_cut_in_the_middle_of_a_state_transfer_heals_by_itself(lab: Lab) -> None:
    lab.need()
    before = rows(lab)
    transfer_begun(lab)
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    all_serve(lab)
    assert rows(lab) == before


def test_one_killed_while_another_is_still_patient_takes_no_one_with_it(lab: Lab) -> None:
    """The quick one suspects it first, and has to wait for the patient one: each alone would be one of three.

    The killed member's next container is there before they agree. It waits: if it joined then, all could stop for good (seen).
    """
    lab.need()
    agent = "pkill -{} -f [g]alera.agent"
    until(lambda: float(ask(lab, "r1", SUSPICION)[0][1]) <= 2)
    lab.machine("r2").sh(agent.format("STOP"))  # it would make the member quick as well
    try:
        assert "ERROR" not in as_root(lab, "r2", "SET GLOBAL wsrep_provider_evs_suspect_timeout = 12")
        lab.machine("r3").sh(f"docker kill {MEMBER} && rm -rf {DATA}/*")
        until(lambda: ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    finally:
        lab.machine("r2").sh(agent.format("CONT"))
    all_serve(lab)


@pytest.mark.long
def test_a_majority_goes_on_without_a_machine_that_is_gone_for_good(lab: Lab) -> None:
    """r1 has run all the time and is alone, r2 comes back, r3 does not: nothing can be lost, and nothing is asked."""
    lab.need()
    before = rows(lab)
    power_cut(lab, ["r2", "r3"])
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=BACK_S)
    lab.machine("r2").start()
    until(lambda: states(lab)["r2"] == "starting", timeout=BACK_S, why=lambda: f"{states(lab)}")
    lab.book("recover").expect(0)
    assert rows(lab) == before
    lab.machine("r3").start()
    all_serve(lab)


@pytest.mark.long
def test_donor_and_joiner_killed_at_once_heal_by_themselves(lab: Lab) -> None:
    """The third member is one of three then, and waits; the joiner has nothing, and belongs to the component all the same."""
    lab.need()
    before = rows(lab)
    donor = transfer_begun(lab)
    for node in ("r3", donor):
        lab.machine(node).sh(f"docker kill {MEMBER}")
    all_serve(lab)
    assert rows(lab) == before


@pytest.mark.long
def test_an_engine_that_is_silent_for_half_a_minute_keeps_its_containers(lab: Lab) -> None:
    """By the engine's own settings it would count as down after 15 s, and the swarm would start its database again."""
    lab.need()
    machine = lab.machine("r3")
    before = machine.sh("docker ps -q --no-trunc")
    assert len(before.split()) >= 2
    engine = machine.sh("pidof dockerd").strip()
    machine.sh(f"kill -STOP {engine}; sleep 30; kill -CONT {engine}")
    lab.book("run", "--only", "03").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]
    assert machine.sh("docker ps -q --no-trunc") == before


def says(lab: Lab, words: str, *nodes: str) -> None:
    """Wait until the log of the member on one of these nodes has these words."""
    log = f"docker logs {MEMBER} 2>&1"
    until(
        lambda: any(words in lab.machine(node).try_sh(log)[1] for node in nodes),
        timeout=BACK_S,
        pause=0.5,
        why=lambda: lab.machine(nodes[0]).try_sh(f"{log} | tail")[1],
    )


def r1_fails_before_the_others(lab: Lab) -> None:
    """Leave r1 with a view of three, and the others with one of two."""
    power_cut(lab, ["r1"])
    view = f"grep -c ^member: {DATA}/gvwstate.dat"
    until(lambda: all(lab.machine(node).sh(view) == "2" for node in ("r2", "r3")))
    power_cut(lab, ["r2", "r3"])


def r3_comes_back_last(lab: Lab) -> None:
    for node in ("r1", "r2"):
        lab.machine(node).start()
    says(lab, "the others went on without this member", "r1")
    says(lab, "1 wait as well, the last view had 2 members (0 of 1 are there)", "r2")
    lab.machine("r3").start()


def insert(lab: Lab, node: str, ids: range) -> None:
    """Commit one row after the other."""
    assert not as_root(lab, node, "; ".join(f"INSERT INTO app.early VALUES ({each})" for each in ids))


def only_r1_applies(lab: Lab, ids: range) -> None:
    """Commit rows that r2 and r3 receive, and do not apply."""
    as_root(lab, "r1", "CREATE OR REPLACE TABLE app.early (id INT PRIMARY KEY)")
    until(lambda: all(ask(lab, node, "SHOW TABLES LIKE 'early'") for node in NODES))
    for node in ("r2", "r3"):
        lab.machine(node).sh(f"docker exec -d {MEMBER} mariadb -e 'FLUSH TABLES WITH READ LOCK; DO SLEEP(600)'")
        until(lambda node=node: "DO SLEEP" in as_root(lab, node, "SHOW PROCESSLIST"))
    insert(lab, "r1", ids)


def all_have(lab: Lab, ids: range) -> None:
    for node in NODES:
        assert [row[0] for row in ask(lab, node, "SELECT id FROM app.early ORDER BY id")] == list(ids), node


def forked(lab: Lab) -> list[str]:
    """Remove the datadirs that members have set aside; return their nodes."""
    aside = f"{DATA.removesuffix('data')}forked-*"
    return [node for node in NODES if lab.machine(node).try_sh(f"test -d {aside}/mysql && rm -r {aside}")[0] == 0]


@pytest.mark.long
def test_a_member_that_failed_just_before_the_others_stays_out_of_their_way(lab: Lab) -> None:
    """In a group of all three, Galera would restore neither view."""
    lab.need()
    before = rows(lab)
    r1_fails_before_the_others(lab)
    r3_comes_back_last(lab)
    all_serve(lab)
    assert rows(lab) == before
    assert not forked(lab)
    lab.book("verify").expect(0)


@pytest.mark.long
def test_the_others_do_not_go_on_without_a_commit_that_only_the_first_to_fail_has(lab: Lab) -> None:
    """They had received it, and not applied it yet."""
    lab.need()
    only_r1_applies(lab, range(10))
    r1_fails_before_the_others(lab)
    r3_comes_back_last(lab)
    says(lab, "the last view is given up, since a member that failed before them has data up to", "r2", "r3")
    lab.book("recover").expect(0, "Decide, and go on")
    all_serve(lab)
    all_have(lab, range(10))
    assert not forked(lab)
    lab.book("verify").expect(0)


@pytest.mark.long
def test_a_member_that_comes_back_with_commits_that_the_others_went_on_without_takes_a_whole_copy(lab: Lab) -> None:
    """They have passed its position by then. Galera would send it the rest by IST, and it would serve other data than they."""
    lab.need()
    only_r1_applies(lab, range(10))
    r1_fails_before_the_others(lab)
    for node in ("r2", "r3"):
        lab.machine(node).start()
    until(lambda: states(lab)["r2"] == states(lab)["r3"] == "Synced, Primary", timeout=BACK_S)
    insert(lab, "r2", range(100, 130))
    lab.machine("r1").start()
    all_serve(lab)
    all_have(lab, range(100, 130))
    lab.book("verify").expect(0)
    assert "commits that the cluster lacks" in (lab.runs[-1] / "report.html").read_text()
    assert forked(lab) == ["r1"]


@pytest.mark.long
def test_between_two_branches_a_person_chooses_and_the_shorter_one_is_not_filled_up(lab: Lab) -> None:
    """The others have gone on without r1's commits, and fail again before they reach its position."""
    lab.need()
    only_r1_applies(lab, range(15))
    r1_fails_before_the_others(lab)
    for node in ("r2", "r3"):
        lab.machine(node).start()
    until(lambda: states(lab)["r2"] == states(lab)["r3"] == "Synced, Primary", timeout=BACK_S)
    insert(lab, "r2", range(100, 102))
    until(lambda: as_root(lab, "r3", "SELECT COUNT(*) FROM app.early") == "2")
    power_cut(lab, ["r2", "r3"])
    r3_comes_back_last(lab)
    says(lab, "the last view is given up", "r2", "r3")
    lab.book("recover").refused(3, "r1 and r2 have different histories from")
    asked = lab.book("recover", "--member", "r1").refused(2, "LOSE UNKNOWN")
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", asked.said)
    assert digest, asked
    lab.book("recover", "--member", "r1", "--approve", digest[1]).expect(0)
    all_serve(lab)
    all_have(lab, range(15))
    assert forked(lab) == ["r2", "r3"]


@pytest.mark.long
def test_members_whose_commits_a_person_gave_up_take_a_whole_copy(lab: Lab) -> None:
    """r1 is cut off and lives on, the others take commits and fail, and r1 is chosen by hand."""
    lab.need()
    as_root(lab, "r1", "CREATE OR REPLACE TABLE app.early (id INT PRIMARY KEY)")
    until(lambda: all(ask(lab, node, "SHOW TABLES LIKE 'early'") for node in NODES))
    lab.machine("r1").sh(f"docker exec {MEMBER} pkill -STOP -x mariadbd")
    until(lambda: ask(lab, "r2", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    insert(lab, "r2", range(10))
    until(lambda: as_root(lab, "r3", "SELECT COUNT(*) FROM app.early") == "10")
    power_cut(lab, ["r2", "r3"])
    lab.machine("r1").sh(f"docker exec {MEMBER} pkill -CONT -x mariadbd")
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=BACK_S)
    asked = lab.book("recover", "--member", "r1").refused(2, "LOSE UNKNOWN")
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", asked.said)
    assert digest, asked
    lab.book("recover", "--member", "r1", "--approve", digest[1]).expect(0)
    insert(lab, "r1", range(100, 130))
    for node in ("r2", "r3"):
        lab.machine(node).start()
        until(lambda node=node: states(lab)[node] == "Synced, Primary", timeout=BACK_S)
    all_have(lab, range(100, 130))
    assert forked(lab) == ["r2", "r3"]


@pytest.mark.long
def test_recover_reaches_servers_that_wait_for_a_view_which_galera_does_not_restore(lab: Lab) -> None:
    """The view on r3's disk was formed by another member than theirs, as if its last one had not been written."""
    lab.need()
    before = rows(lab)
    other = "sed -i 's/^view_id: 3 ......../view_id: 3 00000000/' /var/lib/galera/data/gvwstate.dat"
    for node in NODES:  # so that none of them notes a later view
        lab.machine(node).sh(f"docker exec {MEMBER} pkill -STOP -x mariadbd")
    lab.machine("r3").sh(f"docker exec -u mysql {MEMBER} {other}")
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    says(lab, "is inconsistent to restored view", "r1")
    lab.book("recover").expect(0, "Decide, and go on")
    all_serve(lab)
    assert rows(lab) == before
    lab.book("verify").expect(0)


@pytest.mark.long
def test_all_stopped_cleanly(lab: Lab) -> None:
    """No one keeps a view after a clean stop; it is decided, and nothing has to be typed, since nothing can be lost.

    Two at once are refused; one that is killed when it has decided is begun again.
    """
    lab.need()
    before = rows(lab)
    for node in NODES:
        lab.machine(node).stop()
    for node in NODES:
        lab.machine(node).start()
    until(lambda: set(states(lab).values()) == {"starting"}, timeout=BACK_S, why=lambda: f"{states(lab)}")
    lab.book("run", "--only", "07").refused(
        3, "no member is in service, and there is data", "swarmbook recover PARAMS", "swarmbook explain nobody-serves"
    )
    data = DATA.removesuffix("/data")
    for node in NODES:  # what an earlier decision left: a member that used its mark keeps it under this name
        lab.machine(node).sh(f"rm -f {data}/recover.used")
    first = lab.start("recover")
    first.until((lab.folder / "lock.json").exists)
    with first.held():
        lab.book("recover").refused(
            3, "LockHeld", f"process {first.process.pid}", "swarmbook explain somebody-works-on-it"
        )
    # The mark itself lives for a second, and can be missed.
    decided = f"test -e {data}/recover -o -e {data}/recover.used"
    first.until(lambda: any(lab.machine(node).try_sh(decided)[0] == 0 for node in NODES))
    first.process.send_signal(signal.SIGKILL)
    assert first.wait().code == -signal.SIGKILL
    until(lambda: not lab.kernels(), why=lambda: f"kernels left behind: {lab.kernels()}")
    lab.book("recover").expect(0, "Decide, and go on")
    all_serve(lab)
    assert rows(lab) == before
    uuids = {ask(lab, node, "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")[0][1] for node in NODES}
    assert len(uuids) == 1, "one went on, and no second cluster came of it"
    lab.book("verify").expect(0)
    lab.book("recover").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


@pytest.mark.long
def test_who_goes_on_is_not_guessed(lab: Lab) -> None:
    """One machine does not come back: refused; chosen by hand, and it joins when it is back."""
    lab.need()
    before = rows(lab)
    power_cut(lab, NODES)
    for node in NODES[:2]:
        lab.machine(node).start()
    until(
        lambda: [state for state in states(lab).values() if state] == ["starting", "starting"],
        timeout=BACK_S,
        why=lambda: f"{states(lab)}",
    )
    lab.book("recover").refused(
        3,
        "r3 does not answer",
        "r1 would lose an unknown number of transactions",
        "--member NODE",
        "swarmbook explain recovery-undecided",
    )
    lab.book("recover", "--member", "r9").refused(2, "r9 carries no member", "r1, r2, r3")
    asked = lab.book("recover", "--member", "r2", "--yes").refused(2, "LOSE UNKNOWN typed on a terminal")
    assert set(states(lab).values()) <= {"starting", ""}, "nothing may have been started"
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", asked.said)
    assert digest, asked
    lab.book("recover", "--member", "r2", "--approve", digest[1]).expect(0)
    assert rows(lab) == before
    lab.machine("r3").start()
    all_serve(lab)
    lab.book("verify").expect(0)


@pytest.mark.long
def test_a_member_whose_data_does_not_open_says_why_and_gets_a_copy(lab: Lab) -> None:
    """The power fails, and one disk has given Aria's log another page without writing it. That member may have had the most."""
    lab.need()
    before = rows(lab)
    lab.machine("r3").sh(
        f"docker exec {MEMBER} pkill -STOP mariadbd && truncate -s +8192 $(ls {DATA}/aria_log.0* | tail -n 1)"
    )
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    until(
        lambda: "Aria engine: log initialization failed" in lab.machine("r3").try_sh(f"docker logs {MEMBER} 2>&1")[1],
        timeout=BACK_S,
        pause=0.5,
        why="its log does not name the cause",
    )
    lab.book("recover").refused(3, "no one can tell how far r3 got", "its log says why", "--member NODE")
    asked = lab.book("recover", "--member", "r1", "--yes").refused(2, "LOSE UNKNOWN typed on a terminal")
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", asked.said)
    assert digest, asked
    lab.book("recover", "--member", "r1", "--approve", digest[1]).expect(0)
    all_serve(lab)
    assert rows(lab) == before
    lab.book("verify").expect(0)


@pytest.mark.long
def test_a_member_whose_container_does_not_start_is_asked_all_the_same(lab: Lab) -> None:
    """On r3, another program takes the member's port at each start, before the engine is there."""
    lab.need()
    before = rows(lab)
    lab.machine("r3").sh(
        f"printf '[Socket]\\nListenStream={SQL}\\n[Install]\\nWantedBy=sockets.target\\n' > /etc/systemd/system/taken.socket; "
        "printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > /etc/systemd/system/taken.service; systemctl -q enable taken.socket"
    )
    power_cut(lab, NODES)
    for node in NODES:
        lab.machine(node).start()
    recovering = lab.start("recover")
    until(
        lambda: "Synced, Primary" in states(lab).values(),
        timeout=BACK_S,
        why=lambda: f"{states(lab)}\n{recovering.said}",
    )
    assert states(lab)["r3"] != "Synced, Primary"
    lab.machine("r3").sh("systemctl -q disable --now taken.socket taken.service")
    recovering.wait().expect(0)
    all_serve(lab)
    assert rows(lab) == before


@pytest.mark.long
def test_a_member_that_galera_has_shut_out_starts_again(lab: Lab) -> None:
    """As after an incremental transfer that lacked a change, which a member may meet before it has ever served (MDEV-36621)."""
    lab.need()
    machine, of_member = lab.machine("r2"), "docker ps -q --filter name=galera_r2"
    member = machine.sh(of_member).strip()
    machine.sh(
        f"docker exec {member} rm /run/galera/ready"
    )  # the engine's health check is patient with one that never served
    machine.sh(f"docker exec {member} mariadb -e \"SET GLOBAL wsrep_cluster_address = ''\"")
    until(lambda: machine.sh(of_member).strip() not in ("", member), timeout=60, why=lambda: f"{states(lab)}")
    assert "no way leads back: SIGTERM" in machine.sh(f"docker logs {member} 2>&1")
    all_serve(lab)


@pytest.mark.long
def test_a_survivor_is_told_that_it_is_primary(lab: Lab) -> None:
    lab.need()
    power_cut(lab, ["r2"])
    until(lambda: ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    power_cut(lab, ["r3"])
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=BACK_S)
    asked = lab.book("recover", "--member", "r1").refused(2, "LOSE UNKNOWN")
    digest = re.search(r"--approve (sha256:[0-9a-f]{64})", asked.said)
    assert digest, asked
    lab.book("recover", "--member", "r1", "--approve", digest[1]).expect(0)
    until(lambda: states(lab)["r1"] == "Synced, Primary", why=lambda: f"{states(lab)}")
    for node in NODES[1:]:
        lab.machine(node).start()
    all_serve(lab)


@pytest.mark.long
def test_a_second_loss_is_as_08_tells_it(lab: Lab) -> None:
    """After two clean stops the last one serves. After two power cuts it does not, and the node that was lost last is the one to bring back."""
    lab.need()

    def size() -> str:
        return str(ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1])

    for left, node in (("2", "r3"), ("1", "r2")):
        lab.machine(node).sh("systemctl stop docker docker.socket")
        until(lambda left=left: size() == left)
    ask(lab, "r1", "CREATE OR REPLACE TABLE app.second (id INT PRIMARY KEY) SELECT 1 AS id")
    assert ask(lab, "r1", "SELECT id FROM app.second") == [(1,)]
    until(lambda: lab.machine("r1").try_sh("docker node ls")[0] != 0, why="the swarm's last manager still takes orders")
    for node in ("r2", "r3"):
        lab.machine(node).sh("systemctl start docker")
    all_serve(lab)

    power_cut(lab, ["r3"])
    until(lambda: size() == "2")
    power_cut(lab, ["r2"])
    until(lambda: "non-Primary" in states(lab)["r1"], timeout=BACK_S)
    with pytest.raises(pymysql.MySQLError):
        ask(lab, "r1", "SELECT id FROM app.second")
    lab.machine("r3").start()
    waits = "docker logs $(docker ps -q --filter name=galera_r3) 2>&1 | grep 'still no member to join behind'"
    until(lambda: lab.machine("r3").try_sh(waits)[0] == 0, timeout=BACK_S)
    assert "non-Primary" in states(lab)["r1"], "the one that was lost first does not help by itself"
    lab.machine("r2").start()
    all_serve(lab)


@pytest.mark.long
def test_the_last_one_that_ran_goes_on_alone_and_the_others_join(lab: Lab) -> None:
    """Two are stopped cleanly, and then the power of the third one fails: it was the whole component."""
    lab.need()
    before = rows(lab)
    for node in NODES[1:]:
        lab.machine(node).stop()
    power_cut(lab, NODES[:1])
    for node in NODES:
        lab.machine(node).start()
    all_serve(lab)
    assert rows(lab) == before


@pytest.mark.long
def test_a_swarm_without_a_leader_is_not_taken_for_an_empty_one(lab: Lab) -> None:
    """After a restart the last manager knows neither the overlay nor a service. The error's command brings a leader back."""
    lab.need()
    for node in NODES[1:]:
        lab.machine(node).sh("systemctl stop docker docker.socket")
    lab.machine("r1").sh("systemctl restart docker && docker container prune -f")
    try:
        for phase in ("06", "07", "08"):
            lab.book("run", "--only", phase).refused(3, "the swarm has no leader", "swarmbook run PARAMS --to 03")
    finally:
        lab.book("run", "--to", "03").expect(0)
    lab.book("recover").expect(0)
    all_serve(lab)


@pytest.mark.long
def test_the_only_member_survives_every_stop(make_lab: Callable[..., Lab]) -> None:
    lab = make_lab(["r1"], swarm_managers=1, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=240)
    lab.book("run").expect(0)
    machine: Machine = lab.machine("r1")
    for stop in (machine.stop, lambda: power_cut(lab, ["r1"]), machine.stop):
        stop()
        machine.start()
        all_serve(lab)
    lab.book("verify").expect(0)
