"""With one of three nodes off, every command works, works with --without, or is refused for a reason of safety."""

import signal
import subprocess

import click
import pytest

from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.params import load_params
from swarmbook.phases.set_aside.rows import CLUSTER_ROWS_FILE
from swarmbook.ssh.lease import Lease

from .conftest import Running, program, until
from .set_aside import compare

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]
NODES = ["o1", "o2", "o3"]
VOLUME = "/var/lib/docker/volumes/galera-data/_data"
#: These commands reach no node of the cluster.
NEED_NO_NODE = {
    "approve", "audit", "completion", "dashboard", "diff", "explain", "export", "grades", "history", "hosts", "images",
    "import-kit", "init", "lab-hosts", "ls", "new", "params", "prune", "rehearse", "report", "restore-kit", "schedule",
}  # fmt: skip
#: The last test runs these commands, because each ends the state in which a node is off.
END_THE_OUTAGE = {"replace", "destroy", "cancel"}


class Outage:
    """A lab with one node off. Each method whose name begins with ``try_`` tries the command of that name."""

    def __init__(self, lab, node):
        self.lab = lab
        self.node = node
        self.others = [name for name in NODES if name != node]
        self.without = ("--without", node)

    def works(self, *arguments, code=0):
        """Run a command without an option, and require that its output names the missing node."""
        return self.lab.book(*arguments).expect(code, self.node)

    def is_recorded(self, *arguments):
        self.works(*arguments)
        assert f"WITHOUT {self.node}" in (self.lab.runs[-1] / "ledger.jsonl").read_text().partition("\n")[0]

    def is_refused(self, *arguments, code=3):
        runs = self.lab.runs
        done = self.lab.book(*arguments).refused(code, self.node)
        assert self.lab.runs == runs
        return done

    def value(self, query):
        return self.lab.book("sql", "--root", query).expect(0).out.split()[-1]

    def try_sql(self):
        self.works("sql", f"INSERT INTO t (id) VALUES ({NODES.index(self.node) + 10})")

    def try_status(self):
        rows = self.lab.book("status", "--json").expect(3).json
        assert [row["node"] for row in rows if row["galera"].startswith("Synced")] == self.others

    def try_logs(self):
        folder = self.lab.home / f"logs-{self.node}"
        self.works("logs", "--out", str(folder), code=3)
        assert all(list(folder.glob(f"**/{name}*")) for name in self.others)

    def try_metrics(self):
        self.works("metrics")

    def try_alerts(self):
        until(lambda: self.node in (done := self.lab.book("alerts")).out and done.code == 1, pause=5)

    def try_prometheus(self):
        running = self.lab.start("prometheus")
        running.until(lambda: "http://" in running.output)
        running.send(signal.SIGINT)

    def try_endpoint(self):
        assert self.works("endpoint", "--json").json["writer"]["member"].partition("-")[2] in self.others

    def try_switch_writer(self):
        for name in self.others:
            assert self.works("switch-writer", name, "--json").json["after"] == name

    def try_ssh(self):
        self.lab.ssh(self.others[0], "true").expect(0)

    def try_scp(self):
        self.lab.swarmbook("scp", self.lab.file(), f"{self.others[0]}:/tmp/").expect(0)

    def try_env(self):
        self.lab.swarmbook("env", self.others[0]).expect(0, "DOCKER_HOST")

    def try_tunnel(self):
        command = [*program("swarmbook"), "tunnel", self.others[0]]
        running = Running(command, self.lab.env, self.lab.home, self.lab.home / "tunnel.txt")
        try:
            running.until(lambda: "DOCKER_HOST" in running.output)
        finally:
            running.send(signal.SIGINT)

    def try_use(self):
        self.works("use", "--seconds", "3")

    def try_backup(self):
        self.is_recorded("backup", "--verify")

    def try_archive(self):
        self.works("sql", "UPDATE t SET id = id + 100 WHERE id BETWEEN 10 AND 20")
        self.works("archive")

    def try_find_statement(self):
        self.lab.book("find-statement", "id + 100").expect(0)

    def try_export_kit(self):
        key = self.lab.home / f"key-{self.node}"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        self.lab.book("export-kit", "--to", f"{key}.pub", "--out", f"{key}.kit").expect(0)

    def try_alter(self):
        self.is_recorded(
            "alter", f"ALTER TABLE t ADD added_{self.node} INT; CREATE INDEX {self.node} ON t (id)", "--yes"
        )

    def try_migrate(self):
        dump = self.lab.home / "dump.sql"
        dump.write_text(f"CREATE TABLE {self.node} (id INT PRIMARY KEY); INSERT INTO {self.node} VALUES (7);")
        self.is_recorded("migrate", "--dump", str(dump), "--database", "app", "--yes")
        assert self.value(f"SELECT id FROM app.{self.node}") == "7"

    def try_recover(self):
        self.lab.book("recover").expect(0)

    def try_set_aside(self):
        self.is_recorded("set-aside")

    def try_batch(self):
        self.works("batch", "--only", "09", "-p", "use_seconds=3")

    def try_roll(self):
        self.is_refused("roll", "members")

    def try_drill(self):
        self.is_refused("drill", "--fault", "kill")

    def try_scale(self):
        self.is_refused("scale", "--yes")

    def try_rebuild(self):
        self.is_refused("rebuild", "--yes")

    def try_challenge(self):
        assert self.lab.book("challenge", "--name", "full-disk", wait_timeout=30).code in (2, 3)
        assert self.value("SELECT COUNT(*) > 0 FROM app.t") == "1"

    def try_standby(self):
        """This lab has no source, so the command gets only as far as its choice of nodes."""
        self.is_refused("standby").expect(3, *self.without)
        self.lab.book("standby", "--take-over", "lost", "--yes").refused(2, "standby-of-nothing", self.node)

    def try_plan(self):
        self.works("plan", *self.without)

    def try_run(self):
        self.is_recorded("run", *self.without)

    def try_verify(self):
        self.lab.book("verify").expect(3, self.node)
        self.is_recorded("verify", *self.without)

    def try_rotate(self):
        self.is_recorded("rotate", "password", "--yes", *self.without)

    def try_restore(self):
        self.works("archive")
        count = self.value("SELECT COUNT(*) FROM app.t")
        copy = f"copy_{self.node}"
        self.is_recorded("restore", "--only", "app.t", "--into", copy, "--to", "latest")
        assert self.value(f"SELECT COUNT(*) FROM {copy}.t") == count
        gtid = self.value("SELECT WSREP_LAST_SEEN_GTID()")
        self.value("DELETE FROM app.t; SELECT 1")
        self.is_refused("restore", "--yes", "--snapshot", "latest").expect(3, *self.without)
        self.is_recorded("restore", "--yes", "--to", gtid, *self.without)
        assert self.value("SELECT COUNT(*) FROM app.t") == count


TRIALS = {name.removeprefix("try_").replace("_", "-"): name for name in vars(Outage) if name.startswith("try_")}


@pytest.fixture(scope="module")
def lab(make_lab):
    made = make_lab(
        NODES,
        lab_disk_gb=8,
        with_endpoint=True,
        mariadb_binlog_days=1,
        with_watch=True,
        watch_interval=5,
        watch_alert_for=5,
    )
    made.ensure_built()
    made.book("sql", "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)").expect(0)
    return made


def switch_off(lab, node, writer):
    lab.book("switch-writer", writer).expect(0)
    lab.docker.api.kill(lab.machine(node).container)
    until(lambda: lab.book("sql", "UPDATE t SET id = 1 WHERE id = 1").code == 0, pause=1)
    assert not lab.machine(node).running
    return Outage(lab, node)


@pytest.fixture(scope="module", params=[("o1", "o2"), ("o3", "o3")], ids=["first node", "writer's node"])
def outage(request, lab):
    return switch_off(lab, *request.param)


def test_every_command_has_a_trial():
    commands = main.list_commands(click.Context(main))
    listed = {name for name in commands if not main.get_command(click.Context(main), name).hidden}
    assert listed == NEED_NO_NODE | END_THE_OUTAGE | set(TRIALS)


@pytest.mark.parametrize("command", TRIALS)
def test_a_command_with_one_node_off(outage, command):
    getattr(outage, TRIALS[command])()


def test_an_operator_with_another_majority_holds_the_lock(outage):
    """The other operator's majority consists of the missing node and one other node."""
    lab = outage.lab
    params = load_params(lab.home / lab.file())
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SWARMBOOK_HOME", str(lab.home))
        with Book("", params) as book:
            lease = Lease(book.fleet[outage.others[-1]], lab.name, "another operator", "elsewhere")
            try:
                assert lease.holder is None
                for command in (
                    ["backup"],
                    ["alter", "ALTER TABLE t ADD locked INT"],
                    ["switch-writer", outage.others[0]],
                ):
                    lab.book(*command).refused(3, "another operator")
            finally:
                lease.release()


def test_the_returning_node_sets_its_old_data_aside(outage):
    """The last trial has restored the cluster without the node."""
    lab = outage.lab
    machine = lab.machine(outage.node)
    outage.value("INSERT INTO app.t (id) SELECT MAX(id) + 1000 FROM app.t; SELECT 1")
    count = outage.value("SELECT COUNT(*) FROM app.t")
    machine.start()
    state = "docker node inspect --format '{{.Status.State}} {{.Spec.Availability}}' self"
    until(lambda: machine.try_sh(state) == (0, "ready drain"), pause=1)
    assert not machine.sh(f"docker ps -qf 'name=^galera_{outage.node}[.]'")
    lab.book("run").expect(1, "forked-", "swarmbook set-aside")
    assert [chapter["number"] for chapter in lab.summary()["chapters"] if chapter["status"] != "completed"] == ["08"]
    assert machine.sh(f"ls {VOLUME}/forked-*/app/t.ibd")
    directory = f"{outage.node}/" + machine.sh(f"cd {VOLUME} && ls -d forked-*")
    assert machine.sh(f"cat {VOLUME}/forked-*/set-aside-cause") == "other-history"
    assert "INSERT INTO `app`.`t`" in compare(lab, directory)[CLUSTER_ROWS_FILE]
    lab.book("set-aside", "--delete", directory, "--yes").expect(0)
    lab.book("run").expect(0)
    query = "SELECT COUNT(*) FROM app.t"
    assert lab.book("sql", "--root", "--member", outage.node, query).expect(0).out.split()[-1] == count


def test_a_missing_node_can_be_replaced_or_left_behind(lab):
    switch_off(lab, "o1", "o1")
    lab.book("replace", "o1", "--yes").expect(0)
    outage = switch_off(lab, "o2", "o2")
    outage.is_refused("destroy", "--yes").expect(3, *outage.without)
    outage.is_recorded("destroy", "--yes", *outage.without)
    lab.book("cancel", "--yes").expect(0)
    assert lab.leftovers() == []


def test_a_table_is_changed_and_restored_while_the_only_manager_is_off(make_lab):
    lab = make_lab(NODES, swarm_managers=1, mariadb_binlog_days=1)
    lab.ensure_built()
    lab.book("sql", "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)").expect(0)
    lab.docker.api.kill(lab.machine("o1").container)
    until(lambda: lab.book("sql", "UPDATE t SET id = 2").code == 0, pause=1)
    outage = Outage(lab, "o1")
    outage.try_backup()
    outage.try_alter()
    outage.try_migrate()
    outage.works("archive")
    outage.is_recorded("restore", "--only", "app.t", "--into", "copy", "--to", "latest")
    assert outage.value("SELECT id FROM copy.t") == "2"
