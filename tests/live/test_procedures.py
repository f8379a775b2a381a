"""The manual's emergency procedures work as written. test_takeover.py follows the procedure for a standby."""

import re
import shutil
import time

import pytest
import yaml

from swarmbook.base.codes import Code
from swarmbook.components.backup.restic import read_contents
from swarmbook.phases.set_aside.rows import DIRECTORY_ROWS_FILE
from swarmbook.phases.set_aside.transactions import LACKING_FILE

from .pages import commands_of, type_commands
from .set_aside import directories, latest_files
from .test_backup import restic, snapshots
from .test_endpoint import NODES, WRITER, writer
from .test_recovery import recover_from
from .test_stalls import FOLDER, ONLY_HERE, app, lab, rejoining, root  # noqa: F401
from .writer import SQL, ask

pytestmark = pytest.mark.long
SET_ASIDE = "Recover transactions from a `forked-TIME` directory"


@pytest.fixture
def cluster(lab):  # noqa: F811
    app(lab, "CREATE OR REPLACE TABLE kept (id INT PRIMARY KEY, v TEXT)")
    return lab


def test_a_commit_that_the_other_members_rejected_is_recovered(cluster):
    node = writer(cluster)
    root(cluster, node, f"{ONLY_HERE} INSERT INTO kept VALUES (1, '')")
    with rejoining(cluster, node):
        app(cluster, "UPDATE kept SET v = 'acknowledged'")
    assert app(cluster, "SELECT * FROM kept") == []
    (directory,) = directories(cluster)
    assert directory.startswith(f"{node}/")
    cluster.book("verify").refused(1, "swarmbook explain diverged-data")
    names = {"sw3/forked-20261226T102000Z": directory}
    listing, comparison, deletion = commands_of("divergence.md", SET_ASIDE, names)
    type_commands(cluster, [listing, comparison])
    files = latest_files(cluster)
    assert "@2='acknowledged'" in files[LACKING_FILE]
    cluster.book("sql", files[DIRECTORY_ROWS_FILE]).expect(0)
    assert app(cluster, "SELECT * FROM kept") == [(1, "acknowledged")]
    type_commands(cluster, [f"{deletion.strip()} --yes"])
    cluster.book("verify").expect(0)


def test_a_restore_is_undone(cluster):
    cluster.book("backup").expect(0)
    app(cluster, "INSERT INTO kept VALUES (1, 'after the backup')")
    cluster.book("restore", "--yes", "--snapshot", "latest").expect(0)
    writer(cluster)
    app(cluster, "INSERT INTO kept VALUES (2, 'after the restore')")
    assert app(cluster, "SELECT id FROM kept") == [(2,)]
    names = dict(zip(["sw1", "sw2", "sw3"], NODES))
    type_commands(cluster, commands_of("backup.md", "Undo a full restore", names))
    for node in NODES:
        assert root(cluster, node, "SELECT id FROM kept") == "1"
        cluster.machine(node).sh(f"grep -q 'after the restore' {FOLDER}/replaced-2/app/kept.ibd")


def test_a_restore_is_undone_although_a_node_lacks_the_replaced_data(cluster):
    for node in NODES:
        cluster.machine(node).sh(f"rm -rf {FOLDER}/replaced-*")
    cluster.book("backup").expect(0)
    app(cluster, "INSERT INTO kept VALUES (1, 'after the backup')")
    cluster.book("restore", "--yes", "--snapshot", "latest").expect(0)
    cluster.machine(NODES[2]).sh(f"rm -r {FOLDER}/replaced-1")
    names = dict(zip(["sw1", "sw2", "sw3"], NODES))
    check, swap, start, backup = commands_of("backup.md", "Undo a full restore", names)
    scale, run = start.strip().splitlines()
    set_aside = f"swarmbook ssh {NODES[2]} --sudo 'cd {FOLDER} && mv -T data replaced-2 && sync'"
    type_commands(cluster, [check, "set +e", swap, "set -e", set_aside, scale])
    refusal = cluster.book("recover").refused(3, "recovery-undecided")
    positions = {node: int(number) for node, number in re.findall(r"(\w+): [0-9a-f-]{36}:(\d+)", refusal.output)}
    assert set(positions) == set(NODES[:2]), refusal
    recover_from(cluster, max(positions, key=positions.get))
    type_commands(cluster, [run, backup])
    for node in NODES:
        assert root(cluster, node, "SELECT id FROM kept") == "1"


def take_a_backup_with_a_wrong_date(cluster, year):
    """Take a backup, and replace its data with a snapshot that has the same tags."""
    cluster.book("backup").expect(0)
    backups = [each for each in snapshots(cluster) if "swarmbook-backup" in each["tags"]]
    data = [each for each in backups if "state=complete" not in each["tags"]][-1]
    restic(cluster, "forget", data["id"])
    restic(cluster, "backup", "--stdin", f"--time={year}-01-01 12:00:00", "--tag", ",".join(data["tags"]), input=b"old")
    assert any(each.complete and each.time.year == year for each in read_contents(snapshots(cluster)).snapshots)


def test_a_kit_and_a_copy_of_the_repository_rebuild_the_cluster_on_a_new_computer(cluster, make_lab):
    new = make_lab(NODES)
    for folder in new.home.iterdir():
        shutil.rmtree(folder)
    new.call(["sh", "-c", "mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519"]).expect(0)
    take_a_backup_with_a_wrong_date(cluster, 2099)
    app(cluster, "CREATE TABLE between_the_backups (id INT PRIMARY KEY)")
    cluster.book("backup").expect(0)
    app(cluster, "INSERT INTO kept VALUES (7, 'archived')")
    time.sleep(3)  # A target time has a resolution of one second.
    between = time.strftime("%FT%T", time.gmtime())
    time.sleep(3)
    app(cluster, "INSERT INTO kept VALUES (8, 'after the target')")
    cluster.book("archive").expect(0)
    cluster.book("export-kit", "--to", f"{new.home}/.ssh/id_ed25519.pub", "--out", f"{new.home}/prod.kit").expect(0)
    cluster.book("cancel", "--yes").expect(0)
    copy = shutil.move(cluster.home / "backups" / cluster.name, new.home / "copy")

    # A lost repository and a target beyond the archive are refused before any machine is created.
    restore_kit = ["restore-kit", "prod.kit", "-i", ".ssh/id_ed25519", "--as", new.name, "--yes"]
    assert new.swarmbook(*restore_kit).code != 0
    too_late = new.swarmbook(*restore_kit, "-p", f"backup_repository={copy}", "-p", "restore_to=2098-01-01 12:00:00")
    too_late.refused(2, Code.MOMENT_OUTSIDE.value, "-p restore_to=")
    assert not list(new.home.glob(f"params/{new.name}*")) and not list(new.home.glob("runs/*/*"))

    options = f"-p backup_repository={copy} -p restore_to={between}"
    names = {"--as prod2": f"--as {new.name} --yes {options}", "prod2": new.name}
    type_commands(new, commands_of("disaster-recovery.md", "Rebuild a lost cluster", names), HOME=str(new.home))
    assert ask(new, NODES[0], "SELECT id FROM kept", at=WRITER) == [(7,)]
    assert "restore_to" not in yaml.safe_load((new.home / "params" / f"{new.name}.yaml").read_text())

    # Without a target, the whole archive is replayed.
    new.swarmbook("cancel", f"params/{new.name}.yaml", "--yes").expect(0)
    names["--as prod2"] = f"--as {new.name} --yes -p backup_repository={copy}"
    type_commands(new, commands_of("disaster-recovery.md", "Rebuild a lost cluster", names), HOME=str(new.home))
    assert ask(new, NODES[0], "SELECT id FROM kept", at=WRITER) == [(7,), (8,)]


def test_the_user_names_the_backup_if_either_of_two_may_be_the_latest(make_lab):
    old = make_lab(["k1"], swarm_managers=1, mariadb_port=SQL, mariadb_binlog_days=1, backup_keep="")
    new = make_lab(["k1"], swarm_managers=1)
    old.book("run").expect(0)
    ask(old, "k1", "CREATE TABLE kept (id INT PRIMARY KEY)")
    ask(old, "k1", "INSERT INTO kept VALUES (1)")
    old.book("backup").expect(0)
    ask(old, "k1", "INSERT INTO kept VALUES (2)")
    take_a_backup_with_a_wrong_date(old, 2020)
    misdated, chosen = read_contents(snapshots(old)).snapshots

    key = new.home / "key"
    kit = new.home / "prod.kit"
    new.call(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key)]).expect(0)
    old.book("export-kit", "--to", f"{key}.pub", "--out", str(kit)).expect(0)
    restore_kit = ["restore-kit", str(kit), "-i", str(key), "--as", new.name, "--yes"]
    for refusal in (
        old.book("restore", "--yes", "--snapshot", "latest"),
        old.book("restore", "--only", "app", "--yes"),
        new.swarmbook(*restore_kit),
    ):
        refusal.expect(2)
        assert misdated.short_id in refusal.output and chosen.short_id in refusal.output
    assert ask(old, "k1", "SELECT id FROM kept") == [(1,), (2,)]
    old.book("cancel", "--yes").expect(0)

    new.swarmbook(*restore_kit, "-p", f"restore_snapshot={chosen.short_id}").expect(0)
    assert ask(new, "k1", "SELECT id FROM kept") == [(1,)]
    for file in (new.home / "params").glob(f"{new.name}*.yaml"):
        assert "restore_snapshot" not in yaml.safe_load(file.read_text())
