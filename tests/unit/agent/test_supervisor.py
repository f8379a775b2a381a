"""The real supervisor on a temporary directory, with a power cut between any two of its writes.

The server and the other programs are replaced. The file ibdata1 holds the position that InnoDB would recover.
"""

import contextlib
import itertools
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.agent import bootstrap, datadir, paths, peers, settings, supervisor
from swarmbook.agent.positions import NO_POSITION, DatadirCondition, DatadirState, Position
from swarmbook.agent.processes import ServerExited, StartFailed, StopRequested
from swarmbook.agent.startup import Report, State
from tests.unit.power_cuts import Disk, restore

OLD, NEW = (f"{digit * 8}-1111-1111-1111-111111111111" for digit in "ab")
FOREVER = 1 << 40


class Member:
    """A member's disk, and a stand-in for its processes."""

    def __init__(self, folder):
        self.root = folder / "var/lib/galera"
        self.disk = self.server = None
        self.peers, self.killed = [], []
        self.config = ""
        self.write({"members": "a b c"})

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def boot(self, *others, rounds=1):
        """Run a new supervisor for some rounds, and return its last report."""
        self.peers, self.rounds, self.server = list(others), rounds, None
        datadir.prepare()
        supervisor.STARTING_MARKER.write_text("")
        own = settings.Settings("c", "a", "peers", "10.0.0.0/24", "", "", "lan", 1, 300, "token", "10.0.0.1", Path(), self.config, "")  # fmt: skip
        with contextlib.suppress(StopRequested):
            supervisor.Supervisor(own, self).run()
        return SimpleNamespace(**json.loads(supervisor.REPORT_FILE.read_text()))

    def power_cuts(self, *others):
        """Start the server, then restore each disk state that a power cut during the startup could leave.

        For each state, yield whether the server may already have served clients.
        """
        with contextlib.closing(Disk(self.root)) as disk:
            self.disk = disk
            self.boot(*others)
            final, self.disk = disk.observe(), None
        assert self.server is not None
        assert len(disk.states) > len(final)
        for state in disk.states:
            restore(self.root, state)
            yield state in final

    def program(self, command, **_):
        if command[0] == "install":
            command[-1].mkdir(parents=True, exist_ok=True)
        elif command[0] == "rm":
            for path in command[3:]:
                shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)
        elif command[0] == "sync" and self.disk:
            self.disk.sync()
        return subprocess.CompletedProcess(command, 0, b"Synced")

    # The following methods implement the interface of Processes.

    def run(self, command, output):
        if command[0] == "mariadb-install-db":
            self.write(data(0))
        output.write_text(f"WSREP: Recovered position: {(self.root / 'data/ibdata1').read_text()}")
        return 0

    def start_server(self, *options, environment):
        self.server = SimpleNamespace(options=options)
        supervisor.SOCKET.touch()

    def stop_server(self, *_):
        self.killed.append("server")

    def keep_running(self, *_):
        pass

    def kill(self, name):
        self.killed.append(name)

    def sleep(self, _):
        self.rounds -= 1
        if not self.rounds:
            raise StopRequested


@pytest.fixture
def member(tmp_path, monkeypatch):
    member = Member(tmp_path)
    for module in (bootstrap, datadir, paths, settings, supervisor):
        for name, value in vars(module).items():
            if isinstance(value, Path):
                monkeypatch.setattr(module, name, tmp_path / value.relative_to("/"))
    monkeypatch.setattr(datadir.make_datadir, "__defaults__", (datadir.DATA,))
    monkeypatch.setattr(datadir, "as_mysql", contextlib.nullcontext)
    monkeypatch.setattr(datadir, "image_series", lambda: "11.8")
    for module in (settings, supervisor):
        monkeypatch.setattr(module, "write_private", Path.write_text)
    monkeypatch.setattr(subprocess, "run", member.program)
    monkeypatch.setattr(peers, "resolve", lambda *_: [])
    monkeypatch.setattr(peers, "reports", lambda addresses: [] if "127.0.0.1" in addresses else member.peers)
    monkeypatch.setattr(os, "fsync", lambda descriptor: member.disk and member.disk.sync(descriptor))

    def observed(write):
        def call(*arguments, **options):
            write(*arguments, **options)
            if member.disk:
                member.disk.observe()

        return call

    for name in ("write_text", "replace", "rename", "unlink", "mkdir", "touch"):
        monkeypatch.setattr(Path, name, observed(getattr(Path, name)))
    return member


def data(seqno, saved=OLD):
    """Return the files of a crashed server."""
    return {"data/ibdata1": f"{OLD}:{seqno}", "data/grastate.dat": f"uuid: {saved}\nseqno: -1\n"}


def serving(history=OLD, fork=None):
    forks = ((Position(OLD, fork), "1"),) if fork else ()
    return Report("b", State.PRIMARY, NEW, data=DatadirState(forks=forks), history=history, address="10.0.0.2")


OUTVOTED = {**data(9, NO_POSITION.uuid), "data/wsrep_status.json": "is inconsistent with group"}


@pytest.mark.parametrize(
    ("files", "peer", "cause"),
    [
        (OUTVOTED, serving(), "eviction"),
        (data("unreadable"), serving(), "unreadable"),
        (data(9), serving(NEW, 5), "forced-recovery"),
        (data(9), serving(OLD, 5), "forced-recovery"),
        (data(9), serving(NEW), "other-history"),
    ],
    ids=["outvoted", "unreadable", "diverged", "diverged with the same UUID", "restored"],
)
def test_a_datadir_with_the_only_copy_of_a_commit_is_set_aside_before_a_state_transfer(member, files, peer, cause):
    member.write(files)
    for _ in member.power_cuts(peer):
        assert member.boot(peer).state == "joining"
        assert [each.read_text() for each in member.root.glob("forked-*/ibdata1")] == [files["data/ibdata1"]]
        assert [file.read_text() for file in member.root.glob("forked-*/set-aside-cause")] == [f"{cause}\n"]
        assert len(list(member.root.glob("forked-*"))) == 1 and not datadir.has_data()


@pytest.mark.parametrize(("files", "copies"), [(data(9), 0), (data("unreadable"), 1)], ids=["sound", "unreadable"])
def test_attempts_to_join_that_leave_unreadable_data_set_no_more_data_aside(member, monkeypatch, files, copies):
    names = iter(range(100))
    monkeypatch.setattr(datadir, "time", SimpleNamespace(strftime=lambda *_: f"forked-{next(names)}", gmtime=list))
    for _ in range(3):
        member.write(files)
        assert member.boot(serving()).state == "joining"
        files = data("unreadable", NO_POSITION.uuid)
    assert len(list(member.root.glob("forked-*"))) == copies


@pytest.mark.parametrize(
    ("files", "peer"),
    [(data("unreadable"), serving()), (data(9, NO_POSITION.uuid), serving(NEW, 5))],
    ids=["unreadable after the transfer", "diverged"],
)
def test_an_unfinished_join_does_not_prevent_setting_aside_other_data(member, files, peer):
    member.write(files | {"joining": ""})
    member.boot(peer)
    assert len(list(member.root.glob("forked-*"))) == 1


@pytest.mark.parametrize("earlier", [{}, {"reached": f"{OLD}:2"}], ids=["", "after a recent transfer"])
@pytest.mark.parametrize(
    ("files", "position"),
    [(data(9), f"{OLD}:9"), (data(9, NO_POSITION.uuid), f"{OLD}:9"), (OUTVOTED, f"{OLD}:9"), (data("unreadable"), "")],
    ids=["sound", "unsafe", "outvoted", "unreadable"],
)
def test_a_joiner_reports_its_position_from_before_the_state_transfer(member, files, position, earlier):
    member.write(files | earlier)
    for _ in member.power_cuts(serving()):
        assert [member.boot(*others).position for others in ([], [serving()], [])] == [position] * 3


def test_the_files_of_a_finished_join_do_not_return_after_a_power_cut(member):
    member.write({"joining": "", "reached": f"{OLD}:2"})
    with contextlib.closing(Disk(member.root)) as member.disk:
        datadir.finish_join()
        states, member.disk = member.disk.observe(), None
    assert states
    for state in states:
        restore(member.root, state)
        assert [path.name for path in member.root.iterdir()] == ["members"]


def test_an_incomplete_state_transfer_is_never_treated_as_valid_data(member):
    member.write({**data(20), "data/.sst/part": "", "data/app/t.ibd": "", "reached": f"{OLD}:9"})
    for _ in member.power_cuts(serving()):
        report = member.boot()
        assert (report.condition, report.position, datadir.has_data()) == ("none", f"{OLD}:9", False)


def test_the_process_id_of_an_interrupted_state_transfer_is_removed(member):
    member.write({**data(9), "data/wsrep_sst.pid": "57"})
    member.boot(serving())
    assert not (member.root / "data/wsrep_sst.pid").exists()


@pytest.mark.parametrize(
    ("full", "others", "condition"), [(True, [serving()], "unsafe"), (True, [], "sound"), (False, [serving()], "sound")]
)
def test_data_is_replaced_after_a_crash_on_a_full_disk_if_other_members_serve(
    member, monkeypatch, full, others, condition
):
    def crash(_):
        raise ServerExited

    member.write(data(9))
    with monkeypatch.context() as patch, pytest.raises(ServerExited):
        patch.setattr(supervisor, "_disk_is_full", lambda: full)
        patch.setattr(member, "sleep", crash)
        member.boot(*others)
    assert member.boot().condition == condition


@pytest.mark.parametrize("option", ["", "new-history"])
def test_an_order_to_bootstrap_starts_at_most_one_server(member, option):
    member.write({**data(9), "recover": f"{OLD}:9 {FOREVER} {option}"})
    for served in member.power_cuts():
        member.boot()
        assert not (served and member.server)


def test_a_new_history_records_its_divergence_point_and_drops_old_write_sets(member):
    member.write({**data(9), "data/galera.cache": "old", "recover": f"{OLD}:9 {FOREVER} new-history"})
    for served in member.power_cuts():
        report = member.boot()
        if served or report.position != f"{OLD}:9":
            assert OLD not in report.position
            assert [each.rpartition(":")[0] for each in report.forks] == [f"{OLD}:9"]
            assert not (member.root / "data/galera.cache").exists()


def test_a_saved_view_is_never_used_for_a_second_server(member):
    member.write(data(9))
    waiting = [
        Report(name, State.WAITING, NEW, tuple("abc"), DatadirState(DatadirCondition.SOUND, Position(OLD, 7)))
        for name in "bc"
    ]
    for _ in member.power_cuts(*waiting):
        assert member.boot().state == "waiting"
        assert member.boot(serving()).state == "joining"
        assert not datadir.SAVED_VIEW.exists()


def test_a_new_database_is_created_once_and_is_not_served_until_it_is_complete(member):
    member.write({"bootstrap": "token"})
    for served in member.power_cuts():
        untouched = not list(member.root.glob("data/*"))
        try:
            report = member.boot()
        except StartFailed:
            assert not served
        else:
            assert untouched if member.server else (report.condition, report.position) == ("sound", f"{OLD}:0")


@pytest.mark.parametrize(("timeout_s", "killed"), [(0, ["agent"]), (1000, [])], ids=["hung", "starting"])
def test_the_supervisor_kills_a_hung_agent_but_not_an_agent_that_is_starting(member, monkeypatch, timeout_s, killed):
    monkeypatch.setattr(peers, "TIMEOUT_S", timeout_s)
    member.write(data(9))
    member.boot(serving(), rounds=1 + supervisor.MAX_AGENT_TIMEOUTS)
    assert member.killed == killed


@pytest.mark.parametrize(
    ("bytes_per_round", "commits_per_round", "restarted"),
    [(0, 0, True), (1, 0, False), (0, 1, False)],
    ids=["stuck", "receiving", "applying"],
)
def test_a_non_primary_server_is_restarted_only_if_its_ist_makes_no_progress(
    member, monkeypatch, bytes_per_round, commits_per_round, restarted
):
    received = itertools.count(step=bytes_per_round)
    seqnos = itertools.count(step=commits_per_round)

    def reports(addresses):
        if "127.0.0.1" in addresses:
            return [Report("a", State.NON_PRIMARY, history=OLD, seqno=next(seqnos))]
        return member.peers

    monkeypatch.setattr(peers, "reports", reports)
    monkeypatch.setattr(supervisor, "_ist_received_bytes", received.__next__)
    one_second_per_round = SimpleNamespace(monotonic=lambda: -float(member.rounds), time_ns=time.time_ns)
    monkeypatch.setattr(supervisor, "time", one_second_per_round)
    member.write(data(9))
    member.boot(serving(), rounds=60)
    assert ("server" in member.killed) is restarted


@pytest.mark.parametrize("locked", ["aria_log_control", "ibdata1"])
def test_the_data_is_left_alone_until_the_previous_server_has_stopped(member, locked):
    member.write({**data(5), "data/sst_in_progress": ""})
    hold = (
        "import fcntl, sys; file = open(sys.argv[1], 'a'); fcntl.lockf(file, fcntl.LOCK_EX); print(flush=True); input()"
    )
    command = [sys.executable, "-c", hold, datadir.DATA / locked]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as previous:
        assert previous.stdout.readline()
        with pytest.raises(FileNotFoundError, match=supervisor.REPORT_FILE.name):
            member.boot(rounds=3)
        assert (datadir.DATA / "sst_in_progress").exists()
        previous.communicate(b"\n")
    member.boot()
    assert not (datadir.DATA / "sst_in_progress").exists()


WITH_GTIDS = "wsrep_gtid_mode=ON\nwsrep_gtid_domain_id=7\n"


@pytest.mark.parametrize(("recovered", "gtid"), [("7-7-5", "7-7-5"), ("0-0-0", "7-0-0")])
def test_a_member_resumes_in_the_clusters_gtid_domain(member, recovered, gtid):
    member.config = WITH_GTIDS
    member.write(data(f"9,{recovered}") | {"members": "a b"})
    sound = DatadirState(DatadirCondition.SOUND, Position(OLD, 9))
    peer = Report("b", State.WAITING, NEW, members=("a", "b"), data=sound, address="10.0.0.2")
    assert member.boot(peer).state == "resuming"
    assert f"wsrep_start_position = {OLD}:9,{gtid}" in paths.CONFIG.read_text()
    assert (paths.RUN / "begin.sql").read_text() == "SET GLOBAL wsrep_gtid_domain_id = 7;\n"


@pytest.mark.parametrize(("files", "seqno"), [({}, 12), ({"reached": f"{OLD}:2"}, 9), ({"reached": f"{OLD}:10"}, 10)])
def test_unrecorded_transactions_count_unless_the_member_was_joining(member, monkeypatch, files, seqno):
    monkeypatch.setattr(datadir, "count_unrecorded", lambda *_: 3)
    member.config = WITH_GTIDS
    member.write(data("9,7-7-5") | files)
    report = member.boot()
    assert (report.condition, report.position) == ("unsafe", f"{OLD}:{seqno}")


def test_a_copy_of_a_binary_log_does_not_prevent_a_start(member):
    member.config = WITH_GTIDS
    member.write(data("9,7-7-5") | {"data/binlog.000001.bz2": "", "data/binlog.index": "", "data/binlog.000001": ""})
    assert member.boot().condition == "sound"
