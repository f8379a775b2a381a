"""The nodes' record of the current secrets, as two copies of a cluster's folder use it."""

import contextlib
import shutil
import subprocess
from datetime import timedelta
from types import SimpleNamespace

import pytest

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components import current_secrets
from swarmbook.components.host.ownership import RELEASE_NODE
from swarmbook.components.node_documents import Document, NodeDocuments, encode_document
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, KeyUsage, RotationStage, adopt_ca, split_bundle
from swarmbook.testing.errors import raises

from ..folder_hosts import FolderHost


@pytest.fixture
def hosts(tmp_path, monkeypatch):
    monkeypatch.setattr(current_secrets, "lock_nodes", lambda book, what: contextlib.nullcontext())
    return [FolderHost(name, tmp_path / "nodes") for name in ("sw1", "sw2", "sw3")]


@pytest.fixture
def own(tmp_path):
    """A folder from a release that kept no record."""
    cluster = Cluster("lab", tmp_path / "own")
    cluster.saved_salt(create=True)
    cluster.secret("galera-password")
    consul_ca(cluster)
    return cluster


def consul_ca(cluster):
    return CertificateAuthority(cluster.pki_folder / "consul", "consul")


def copy_of(cluster, name="copy"):
    shutil.copytree(cluster.root, cluster.root.with_name(name))
    return Cluster("lab", cluster.root.with_name(name))


def step(cluster, hosts, change=lambda cluster: None, number="07", **params):
    """Do what a step does around its ``apply``."""
    book = SimpleNamespace(cluster=cluster, asked=hosts, params=Params(**params), phase=number)
    with cluster.staged() as commit:
        change(cluster)
        with current_secrets.guard_secrets(book, number, commit):
            pass
    if number == "07":
        current_secrets.record_installed_secrets(book, number)


def first_stage(cluster):
    cluster.replace_secret("galera-password", secrets.password, keep=True)


def second_stage(cluster):
    cluster.delete_previous_secret("galera-password")


def contents(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "name"),
    [
        (first_stage, "secrets/galera-password"),
        (lambda cluster: consul_ca(cluster).replace(), "pki/consul"),
        (lambda cluster: cluster.secret("consul-agent-sw4-token"), "secrets/consul-agent-sw4-token"),
    ],
)
@pytest.mark.parametrize("is_recorded", [False, True])
def test_a_copy_from_before_a_rotation_is_refused(own, hosts, tmp_path, change, name, is_recorded):
    if is_recorded:
        step(own, hosts)
    old = copy_of(own)
    step(own, hosts, change, "29")
    before = contents(tmp_path)
    with raises(Code.DIRECTORY_OUTDATED, name, "swarmbook explain directory-outdated"):
        step(old, hosts, first_stage)
    assert contents(tmp_path) == before
    step(copy_of(own, "fresh"), hosts)


def test_a_copy_from_between_the_stages_is_refused(own, hosts):
    step(own, hosts, first_stage)
    old = copy_of(own)
    step(own, hosts, second_stage)
    with raises(Code.DIRECTORY_OUTDATED, "galera-password.earlier"):
        step(old, hosts)


def test_any_majority_knows_the_newest_record(own, hosts):
    step(own, hosts)
    old = copy_of(own)
    step(own, hosts[:2], first_stage)
    with raises(Code.DIRECTORY_OUTDATED):
        step(old, hosts[1:])
    step(own, hosts[1:])
    assert len({(host.etc / "swarmbook/state/secrets").read_text() for host in hosts[1:]}) == 1


def test_a_node_that_cannot_write_does_not_stop_the_others(own, hosts, monkeypatch):
    def fail(*_):
        raise WorldError("no space left on device", next="free some space")

    documents = NodeDocuments(own, hosts)
    monkeypatch.setattr(hosts[2], "put", fail)
    documents.write("operations", ["replace"])
    assert documents.read("operations") == Document(["replace"], serial=1, is_on_all_nodes=False)
    monkeypatch.setattr(hosts[1], "put", fail)
    with pytest.raises(WorldError):
        documents.write("operations", [])


def test_a_released_host_can_join_another_cluster(own, hosts, tmp_path):
    step(own, hosts)
    other = Cluster("other", tmp_path / "other")
    other.saved_salt(create=True)
    assert NodeDocuments(other, hosts[2:]).read("secrets").is_foreign
    subprocess.run(["sh", "-c", RELEASE_NODE.replace("/etc/", f"{hosts[2].etc}/")], check=True)
    step(other, hosts[2:])


def test_a_standby_is_refused_if_its_source_directory_is_outdated(own, hosts, tmp_path, monkeypatch):
    def run_standby(source):
        def documents_of(params):
            return contextlib.nullcontext(NodeDocuments(Cluster(params.cluster, source.root), hosts))

        monkeypatch.setattr(current_secrets, "documents_on_responding_nodes", documents_of)
        step(Cluster("far", source.root), [FolderHost("s1", source.root / "nodes")], standby_of="near.yaml")

    (own.root / "near.yaml").write_text("cluster: lab\n")
    step(own, hosts)
    old = copy_of(own)
    step(own, hosts, first_stage)
    run_standby(own)
    with raises(Code.DIRECTORY_OUTDATED, "clusters/lab"):
        run_standby(old)


def test_only_notebooks_that_install_secrets_are_refused(own, hosts):
    old = copy_of(own)
    step(own, hosts, first_stage)
    documents = NodeDocuments(old, hosts)
    for numbers in (["25"], ["26"], ["01"], ["28"]):
        current_secrets.require_current_secrets(documents, Params(), numbers)
    for numbers in (["03"], ["04"], ["11"], ["24"], ["27"], ["29"], ["90", "07"]):
        with raises(Code.DIRECTORY_OUTDATED):
            current_secrets.require_current_secrets(documents, Params(), numbers)


def test_a_supplied_password_can_change_but_not_change_back(own, hosts, monkeypatch):
    def run_with(value, number="07"):
        monkeypatch.setenv("APP", value)
        step(own, hosts, number=number, mariadb_password="env:APP")

    first, second = secrets.password(), secrets.password()
    run_with(first)
    run_with(second, number="03")
    run_with(first)
    run_with(second)
    with raises(Code.SECRET_REVOKED, "galera-password", "swarmbook explain secret-revoked"):
        run_with(first)
    run_with(second)


def test_a_revoked_file_is_refused_in_the_current_folder(own, hosts):
    old = own.secret("galera-password")
    step(own, hosts)
    step(own, hosts, first_stage)
    step(own, hosts, second_stage)
    own.replace_secret("galera-password", old.reveal)
    with raises(Code.SECRET_REVOKED):
        step(own, hosts)


def test_a_node_can_neither_read_nor_forge_the_record(own, hosts):
    step(own, hosts)
    file = hosts[0].etc / "swarmbook/state/secrets"
    assert not any(secret.read_text().strip() in file.read_text() for secret in own.secrets_folder.iterdir())
    forged = {"files": {"secrets/galera-password": "0"}, "installed": {}, "revoked": []}
    file.write_text(encode_document(b"guessed", "secrets", 99, forged))
    step(own, hosts)


def test_an_unrelated_folder_is_refused(own, hosts, tmp_path):
    step(own, hosts)
    with raises(Code.DIRECTORY_OUTDATED):
        step(Cluster("lab", tmp_path / "new"), hosts)


def test_a_destroyed_cluster_accepts_the_folder(own, hosts):
    step(own, hosts)
    for host in hosts:
        shutil.rmtree(host.etc / "swarmbook/state")
    step(own, hosts)


def test_a_node_of_another_cluster_is_left_alone(own, hosts):
    (hosts[0].etc / "swarmbook/cluster").write_text("other\n")
    step(own, hosts)
    assert [(host.etc / "swarmbook/state").exists() for host in hosts] == [False, True, True]


def test_an_outdated_copy_can_replace_a_lost_folder(own, hosts):
    old = copy_of(own)
    step(own, hosts, first_stage)
    step(
        old,
        hosts,
        lambda cluster: cluster.replace_secret("galera-password", secrets.password),
        "29",
        rotate_lost_directory=True,
    )
    step(old, hosts)
    with raises(Code.DIRECTORY_OUTDATED):
        step(own, hosts)


def test_an_adopted_ca_keeps_its_certificates_until_the_new_generation_is_trusted(own, tmp_path):
    def leaf(ca, name):
        return ca.leaf(name, [name], KeyUsage.PEER, life=timedelta(days=9), renew=timedelta(days=1))

    lost = consul_ca(own)
    deployed = leaf(lost, "sw1")
    adopt_ca(tmp_path / "adopted", "consul", [lost.certificate], [deployed])
    ca = CertificateAuthority(tmp_path / "adopted", "consul")
    assert ca.stage is RotationStage.INTRODUCED and lost.certificate in split_bundle(ca.bundle)
    assert leaf(ca, "sw1") == deployed
    assert leaf(ca, "sw4") == leaf(ca, "sw4")
    assert ca.advance() and leaf(ca, "sw1") != deployed
    assert ca.advance() and ca.stage is RotationStage.STEADY and lost.certificate not in ca.bundle
