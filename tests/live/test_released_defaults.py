"""The sample lab of release 0.6.0, in which every member accepts writes, follows the changelog's upgrade steps.

That lab has no binary logs, so it has a backup but no archive. The tests run in order.
"""

import subprocess
from types import SimpleNamespace

import pytest
import yaml

from .conftest import ROOT
from .releases import Release, as_root, member_image, restore_kit
from .writer import ask, written

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

RELEASE = "a168ddad"
NODES = ["sw1", "sw2", "sw3"]
CHANGE = "ALTER TABLE kept ADD INDEX (id)"
ROWS = "SELECT id FROM kept ORDER BY id"


@pytest.fixture(scope="module")
def released(make_lab, tmp_path_factory):
    """The release's cluster with the rows 1 to 3, its backup of the rows 1 and 2, and its recovery kit."""
    sample = yaml.safe_load(subprocess.check_output(["git", "show", f"{RELEASE}:params/lab.yaml"], cwd=ROOT))
    del sample["cluster"]
    lab = make_lab(defaults=True, **sample)
    release = Release(RELEASE, lab, tmp_path_factory.mktemp("release"))
    release.create_project()
    release.swarmbook("run")
    ask(lab, "sw1", "CREATE TABLE kept (id INT PRIMARY KEY)")
    ask(lab, "sw1", "INSERT INTO kept VALUES (1), (2)")
    release.swarmbook("backup")
    ask(lab, "sw2", "INSERT INTO kept VALUES (3)")
    release.swarmbook("alter", CHANGE)
    key = release.source / "key"
    kit = release.source / "kit"
    lab.call(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key)]).expect(0)
    release.swarmbook("export-kit", "--to", f"{key}.pub", "--out", str(kit))
    return SimpleNamespace(lab=lab, key=key, kit=kit)


def writable_members(lab):
    return [node for node in NODES if ask(lab, node, "SELECT @@read_only") == [(0,)]]


def test_the_upgrade_steps_keep_every_commit_and_every_writer(released):
    lab = released.lab
    images = {member_image(lab, node) for node in NODES}
    with written(lab, NODES, NODES, pause=0.1):
        lab.swarmbook("init", "--upgrade").expect(0)
        lab.book("plan").refused(2, "with_endpoint: false", "mariadb_sizing: manual")
        lab.params |= {"with_endpoint": False, "mariadb_sizing": "manual"}
        lab.book("plan").expect(0)
        lab.book("run").expect(0)
        lab.book("verify", "--deep").expect(0)
        lab.book("export-kit", "--to", f"{released.key}.pub", "--out", f"{released.kit}.new").expect(0)
    assert not images & {member_image(lab, node) for node in NODES}
    assert writable_members(lab) == NODES
    for node in NODES:
        assert ask(lab, node, ROWS) == [(1,), (2,), (3,)]
        assert ask(lab, node, "SELECT @@log_bin, @@global.wsrep_sync_wait") == [(1, 1)]
    lab.book("status").expect(0)
    lab.book("plan", "--check").expect(0)


def test_the_released_schema_change_is_not_repeated(released):
    lab = released.lab
    definition = ask(lab, "sw1", "SHOW CREATE TABLE kept")
    lab.book("alter", CHANGE).expect(0, "--again")
    assert ask(lab, "sw1", "SHOW CREATE TABLE kept") == definition


def test_the_new_backups_bring_a_dropped_table_back(released):
    lab = released.lab
    lab.book("sql", "INSERT INTO kept VALUES (4); DROP TABLE kept").expect(0)
    lab.book("restore", "--only", "app.kept", "--into", "app").expect(0)
    assert ask(lab, "sw3", ROWS) == [(1,), (2,), (3,), (4,)]


def test_the_released_backup_can_be_restored(released):
    lab = released.lab
    backup = ("--snapshot", "latest", "--from", "backup_repository")
    lab.book("restore", "--only", "app.kept", "--into", "rescue", *backup).expect(0)
    assert as_root(lab, "sw1", "SELECT id FROM rescue.kept ORDER BY id").split() == ["1", "2"]


def test_the_released_records_verify_together_with_the_new_ones(released):
    released.lab.swarmbook("audit", f"runs/{released.lab.name}").expect(0)


def test_the_released_kit_rebuilds_a_cluster_with_several_writers(released, make_lab):
    lab = released.lab
    lab.book("cancel", "--yes").expect(0)
    new = make_lab(NODES)
    restore_kit(new, released.kit, released.key, "-p", f"backup_repository={lab.home / 'backups' / lab.name}")
    assert ask(new, "sw1", ROWS) == [(1,), (2,)]
    assert writable_members(new) == NODES
