"""`cancel` keeps the password of the backups that outlive the cluster, and `make destroy` cancels only labs."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.base.files import write_private
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import PASSWORD, record_repository_use
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases.provision import step
from swarmbook.state.cluster import Cluster
from tools import require_lab


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    monkeypatch.setattr(step, "provider_for", lambda _: SimpleNamespace(doomed=list, destroy=list))
    return Cluster("lab")


def cancel(**params):
    """Cancel the cluster, and return the list of removed things."""
    with Book(PhaseId.CANCEL, Params(confirm="CANCEL", **params)) as book:
        return "\n".join(change.name for change in step.cancel(book).changes)


def kept(cluster):
    return {file.name: file.read_text().strip() for file in cluster.root.glob("clusters/.backup-passwords/*")}


def test_the_password_of_a_used_repository_is_kept_and_named(cluster):
    password = cluster.secret(PASSWORD).reveal()
    record_repository_use(Book(PhaseId.BACKUP, Params(backup_repository="/mnt/nas")))
    listed = cancel()
    file = cluster.root / "clusters/.backup-passwords/lab"
    assert "/mnt/nas" in listed and str(file) in listed and password not in listed
    assert kept(cluster) == {"lab": password} and not file.stat().st_mode & 0o077
    assert not cluster.folder.exists()


def test_the_password_is_kept_if_unrecorded_backups_may_remain(cluster):
    password = cluster.secret(PASSWORD).reveal()
    cancel(backup_repository="sftp:nas:/srv")
    assert kept(cluster) == {"lab": password}


def test_the_nodes_password_is_kept_for_hosts_that_keep_their_disks(cluster):
    password = cluster.secret("node-backup-password").reveal()
    assert "lab.nodes" in cancel(provider="generic")
    assert kept(cluster) == {"lab.nodes": password}


def test_a_kept_password_is_never_overwritten(cluster):
    (cluster.root / "backups/lab").mkdir(parents=True)
    for path, password in [
        ("secrets/backup-password", "a"),
        ("kit/backup_password", "b"),
        ("kit/backup_password", "a"),
    ]:
        write_private(cluster.folder / path, password)
        cancel()
    assert kept(cluster) == {"lab": "a", "lab.2": "b"}


def test_a_lab_with_backups_only_on_its_nodes_leaves_nothing(cluster):
    cluster.secret(PASSWORD)
    cluster.secret("node-backup-password")
    assert "kept" not in cancel()
    assert [path.name for path in (cluster.root / "clusters").iterdir()] == [".gitignore"]


@pytest.mark.parametrize("folder", ["clusters/lab", "./clusters/lab", "{root}/clusters/lab"])
def test_a_secret_stays_until_no_other_cluster_uses_it(cluster, folder):
    password = cluster.secret("galera-password").reveal()
    cluster.secret("unused-password")
    cluster.save_nodes([], "lab")
    standby = Cluster("far")
    standby.save_nodes([], "lab")
    reference = f"file:{folder.format(root=cluster.root)}/secrets/galera-password"
    write_private(cluster.root / "params/far.yaml", f"cluster: far\nmariadb_password: {reference}\n")
    write_private(cluster.root / "params/broken.yaml", "cluster: [")
    listed = cancel()
    file = cluster.folder / "secrets/galera-password"
    assert sorted(cluster.folder.rglob("*")) == [file.parent, file] and file.read_text().strip() == password
    assert "secrets/galera-password" in listed and "params/far.yaml" in listed
    assert cancel() == ""
    standby.remove()
    cancel()
    assert not cluster.folder.exists()


def test_a_secret_that_only_the_cancelled_cluster_uses_is_deleted(cluster):
    cluster.secret("galera-password")
    cluster.save_nodes([], "lab")
    write_private(cluster.root / "params/lab.yaml", "mariadb_password: file:clusters/lab/secrets/galera-password\n")
    cancel()
    assert not cluster.folder.exists()


def test_make_destroy_refuses_a_cluster_that_is_not_a_lab(cluster):
    file = cluster.root / "params.yaml"
    file.write_text("cluster: lab\n")
    require_lab.main(str(file))
    cluster.save_nodes([], "ec2")
    with pytest.raises(SystemExit, match="provider ec2"):
        require_lab.main(str(file))
    with pytest.raises(SystemExit, match="provider softlayer"):
        require_lab.main(str(Path(__file__).parents[3] / "params/softlayer.yaml"))
