"""The manual's procedure for a lost control host revokes its SSH key, its secrets and its backup password."""

import shutil

import pytest

from .pages import commands_of, type_commands

pytestmark = pytest.mark.long
NODE = "l1"


def test_a_lost_control_host_is_locked_out(make_lab, tmp_path):
    lab = make_lab([NODE], swarm_managers=1, mariadb_binlog_days=1)
    lab.book("run").expect(0)
    lab.book("backup").expect(0)
    lost = shutil.copytree(lab.folder, tmp_path / "lost" / "clusters" / lab.name)
    old_password = lab.secret("backup-password")

    def logs_in_with_the_lost_key():
        env = {"SWARMBOOK_HOME": str(tmp_path / "lost")}
        return lab.swarmbook("ssh", NODE, "true", env=env).code == 0

    def opens_with_the_lost_password(repository):
        command = [
            "restic",
            "--no-cache",
            "-r",
            repository,
            "-p",
            str(lost / "secrets/backup-password"),
            "cat",
            "config",
        ]
        return lab.call(command).code == 0

    assert logs_in_with_the_lost_key() and opens_with_the_lost_password(f"backups/{lab.name}")
    names = {"params/prod.yaml": lab.file(), "clusters/prod": f"clusters/{lab.name}", "sw1 sw2 sw3": NODE}
    names["~/"] = f"{tmp_path}/"
    (tmp_path / ".ssh").mkdir()
    *revocations, backups = commands_of("disaster-recovery.md", "Lock out a lost control host", names)
    type_commands(lab, revocations)
    lab.params["backup_repository"] = "backups/new"
    lab.file()
    type_commands(lab, [backups])

    assert not logs_in_with_the_lost_key()
    assert not opens_with_the_lost_password("backups/new")
    assert (tmp_path / "prod-old-backup-password").read_text().strip() == old_password
    assert lab.secret("galera-password") != (lost / "secrets/galera-password").read_text().strip()
    for ca in lost.glob("pki/*/ca.pem"):
        assert ca.read_text() not in lab.ca(ca.parent.name).read_text()
    lab.book("verify").expect(0)
