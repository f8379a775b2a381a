"""Exporting and importing recovery kits, with the real age program."""

import subprocess
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.components.backup.repository import repository_address
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import load_params
from swarmbook.state.cluster import Cluster
from swarmbook.state.kit import RecoveryKit, is_exported, read_kit

PASSWORD = "Vo4ieghu8eeNgei"
PARAMS = {
    "cluster": "prod", "nodes": ["db1"], "swarm_managers": 1, "provider": "generic", "hosts": ["db1=root@192.0.2.1"],
    "ssh_key_file": "key", "backup_password": "env:KIT_PASSWORD", "mariadb_settings": ["max_connections=9", "file:my.cnf"],
    "mariadb_users": ["report=env:KIT_PASSWORD"], "alert_heartbeat": "https://watch.example/prod",
}  # fmt: skip


def swarmbook(*arguments):
    return CliRunner().invoke(main, [str(each) for each in arguments])


def is_current(file="prod.yaml", **changes):
    params = load_params(file).model_copy(update=changes)
    return is_exported(params, repository_address(Book("", params)))


@pytest.fixture
def move_to(tmp_path, monkeypatch):
    def move(name):
        (tmp_path / name).mkdir()
        monkeypatch.chdir(tmp_path / name)
        monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path / name))

    return move


@pytest.fixture
def kit(tmp_path, monkeypatch, move_to):
    """A recovery kit that is encrypted for an SSH key and an age key."""
    for name in ("alice", "stranger"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / name], check=True)
    made = subprocess.run(["age-keygen", "-o", tmp_path / "bob"], check=True, capture_output=True, text=True)
    move_to("laptop")
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    Path("prod.yaml").write_text(yaml.safe_dump(PARAMS))
    Path("key").write_text("a private key")
    Path("my.cnf").write_text("[mysqld]\nwait_timeout=5\n")
    Path("notebooks").mkdir()
    Path("notebooks/40_own.ipynb").write_text("{}")
    cluster = Cluster("prod")
    cluster.save_nodes(
        [Node("db1", "", "192.0.2.1", "192.0.2.1", Endpoint("192.0.2.1", 22), "ssh-ed25519 AAAA")], "generic"
    )
    cluster.secret("galera-password")
    cluster.secret("consul-management-token")
    assert not is_current()
    to = ["--to", tmp_path / "alice.pub", "--to", made.stderr.split()[-1]]
    result = swarmbook("export-kit", "prod.yaml", *to, "--out", tmp_path / "prod.kit")
    assert result.exit_code == 0, result.output
    monkeypatch.delenv("KIT_PASSWORD")
    return tmp_path / "prod.kit"


@pytest.mark.parametrize("who", ["alice", "bob"])
def test_each_recipient_can_import_the_kit_into_a_working_project(kit, move_to, who):
    password = Cluster("prod").secret("galera-password")
    move_to("colleague")
    assert swarmbook("import-kit", kit, "-i", kit.parent / who).exit_code == 0
    params, cluster = load_params("params/prod.yaml"), Cluster("prod")
    assert cluster.secret("galera-password") == password and [node.name for node in cluster.nodes] == ["db1"]
    assert cluster.secret("backup-password", params.backup_password).reveal() == PASSWORD
    assert cluster.secret("report", params.mariadb_users[0].partition("=")[2]).reveal() == PASSWORD
    assert Path(params.mariadb_settings[1].removeprefix("file:")).read_text().endswith("wait_timeout=5\n")
    assert Path(params.ssh_key_file).read_text() == "a private key" and Path("notebooks/40_own.ipynb").exists()
    assert PASSWORD not in Path("params/prod.yaml").read_text()
    assert is_current("params/prod.yaml")
    assert not any(file.stat().st_mode & 0o077 for file in cluster.folder.rglob("*") if file.is_file())


def test_a_kit_is_outdated_by_another_repository_or_supplied_secret(kit, monkeypatch):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    assert is_current(wait_timeout=15)
    assert not is_current(backup_repository="sftp:nas:/elsewhere")
    assert not is_current(backup_password="generate")
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD[::-1])
    assert not is_current()


def test_a_kit_is_outdated_by_a_changed_setting_but_not_by_a_commands_arguments(kit, monkeypatch):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    assert is_current(verify_deep=True, without=["db1"], backup_timeout=60, on_failure="bin/notify")
    assert not is_current(mariadb_version="10.11")
    assert not is_current(mariadb_settings=["lower_case_table_names=1", "file:my.cnf"])
    assert not is_current(mariadb_grants=["SELECT on app to report"])


def test_a_new_secret_makes_the_exported_kit_out_of_date(kit, monkeypatch):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    assert is_current()
    Cluster("prod").secret("another-password")
    assert not is_current()


def test_a_kit_that_cannot_be_written_does_not_count_as_exported(kit, monkeypatch):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    Cluster("prod").secret("another-password")
    result = swarmbook("export-kit", "prod.yaml", "--to", kit.parent / "alice.pub", "--out", kit / "below-a-file")
    assert result.exit_code != 0 and not is_current()


@pytest.mark.parametrize(("who", "cut"), [("stranger", 0), ("alice", 20)])
def test_importing_a_truncated_kit_or_using_a_wrong_key_writes_nothing(kit, move_to, who, cut):
    kit.write_bytes(kit.read_bytes()[: -cut or None])
    move_to("colleague")
    result = swarmbook("import-kit", kit, "-i", kit.parent / who)
    assert result.exit_code == 2 and "--identity" in result.output and not list(Path().iterdir())


def test_an_existing_cluster_is_not_overwritten(kit):
    Cluster("prod").replace_secret("galera-password", lambda: "a-newer-password")
    assert swarmbook("import-kit", kit, "-i", kit.parent / "alice").exit_code == 2
    assert Cluster("prod").secret("galera-password").reveal() == "a-newer-password"


def test_a_new_cluster_inherits_the_passwords_from_a_kit_but_not_the_hosts_or_alert_heartbeat(kit):
    new = read_kit(kit, kit.parent / "alice").for_new_cluster("prod2")
    assert not {"hosts", "alert_heartbeat"} & set(new.parameters)
    assert [path for path in new.files if path.startswith("cluster/") and "/kit/" not in path] == [
        "cluster/secrets/galera-password"
    ]


@pytest.mark.parametrize("target", [{"restore_to": "7-7-20"}, {"restore_snapshot": "0123abcd"}])
def test_a_new_cluster_does_not_inherit_the_target_of_an_earlier_restore(target):
    new = RecoveryKit({"cluster": "prod", **target}, {}).for_new_cluster("prod2")
    assert new.parameters == {"cluster": "prod2"}


def test_restore_kit_requires_a_new_cluster_name_and_new_hosts(kit, move_to):
    move_to("colleague")
    for name, part in (("prod", "--as prod2"), ("prod2", "hosts")):
        result = swarmbook("restore-kit", kit, "-i", kit.parent / "alice", "--as", name)
        assert result.exit_code == 2 and part in result.output
    assert not list(Path().iterdir())


@pytest.mark.parametrize(("kind", "separator"), [("ecdsa", "\n"), ("ed25519", "")])
def test_exporting_a_kit_fails_if_it_cannot_be_encrypted_for_every_recipient(kit, monkeypatch, kind, separator):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", "", "-f", "carol"], check=True)
    Path("team").write_text((kit.parent / "alice.pub").read_text().strip() + separator + Path("carol.pub").read_text())
    result = swarmbook("export-kit", "prod.yaml", "--to", "team", "--out", "new.kit")
    assert result.exit_code == 2 and "1 of 2" in result.output and not Path("new.kit").exists()


def test_several_recipient_keys_in_one_argument_can_each_decrypt_the_kit(kit, monkeypatch):
    monkeypatch.setenv("KIT_PASSWORD", PASSWORD)
    keys = "".join((kit.parent / f"{name}.pub").read_text() for name in ("alice", "stranger"))
    assert swarmbook("export-kit", "prod.yaml", "--to", keys, "--out", kit).exit_code == 0
    assert read_kit(kit, kit.parent / "stranger").parameters["cluster"] == "prod"


def test_the_history_shows_who_exported_and_imported_a_kit(kit, move_to):
    exported = swarmbook("history")
    assert exported.exit_code == 0 and "export-kit --to" in exported.output
    move_to("colleague")
    swarmbook("import-kit", kit, "-i", kit.parent / "alice")
    imported = swarmbook("history")
    assert imported.exit_code == 0 and "import-kit" in imported.output
