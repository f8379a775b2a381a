"""The manifest and its signature: contents, key selection and unsigned runs."""

import hashlib
import json
import subprocess
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook import __version__
from swarmbook.base.codes import Code
from swarmbook.model.ledger import FILE, read_chain
from swarmbook.model.results import NotebookRecord
from swarmbook.record import jupyter_extension
from swarmbook.record import signing as signing_module
from swarmbook.record.evidence import RunRecorder, run_context
from swarmbook.record.manifest import SIGNER_FILE, covered_files, hash_and_size, seal
from swarmbook.record.reader import read_record
from swarmbook.record.signing import BadSignature, CannotSign, SigningKey, fingerprint, verify
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

pytestmark = pytest.mark.needs("ssh-keygen")

Recorded = Callable[..., Path]


def key(path: Path, passphrase: str = "") -> str:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", passphrase, "-C", "me", "-f", str(path)], check=True)
    return path.with_name(path.name + ".pub").read_text().strip()


def test_the_manifest_lists_every_file(cluster: Cluster, recorded: Recorded) -> None:
    folder = recorded(cluster, signing=SigningKey(cluster))
    manifest = json.loads((folder / "manifest.json").read_text())
    assert [entry["path"] for entry in manifest["files"]] == [
        "02_post_provision.ipynb",
        "05_verify_swarm.ipynb",
        "ledger.jsonl",
        "ro-crate-metadata.json",
        "sbom/python.cdx.json",
        "signer.pem",
        "signer.pub",
        "summary.json",
    ]
    for entry in manifest["files"]:
        content = (folder / entry["path"]).read_bytes()
        assert (
            entry
            == {
                "path": entry["path"],
                "sha256": hashlib.sha256(content).hexdigest(),
                "size": len(content),
            }
            and content
        )
    chain = read_chain((folder / FILE).read_bytes())
    assert manifest["ledger"] == {"head": chain.head, "lines": chain.lines}
    assert (manifest["format"], manifest["cluster"], manifest["run"]) == (2, "lab", "one")
    assert manifest["signer"] == fingerprint((folder / SIGNER_FILE).read_text())


def test_a_file_larger_than_a_block_is_hashed_whole(tmp_path: Path) -> None:
    content = bytes(range(256)) * 10_000
    (tmp_path / "large").write_bytes(content)
    assert hash_and_size(tmp_path / "large") == (hashlib.sha256(content).hexdigest(), len(content))


def test_the_manifest_lists_symlinks_but_not_directories(tmp_path: Path) -> None:
    (tmp_path / "deep" / "empty").mkdir(parents=True)
    (tmp_path / "deep" / "file").touch()
    (tmp_path / "folder").symlink_to("/usr")
    (tmp_path / "nothing").symlink_to("/nowhere")
    for name in ("manifest.json", "manifest.json.sig", "manifest.intoto.jsonl"):
        (tmp_path / name).touch()
    assert [name for name, _ in covered_files(tmp_path)] == ["deep/file", "folder", "nothing"]


def test_the_first_event_records_the_user_and_the_environment(
    cluster: Cluster, recorded: Recorded, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SUDO_USER", "alice")
    run = read_chain((recorded(cluster) / FILE).read_bytes()).run
    assert (run["sudo_user"], run["swarmbook"], run["git"]) == ("alice", __version__, None)
    assert run["host_keys"] == {"sw1": "ssh-ed25519 AAAA1", "sw2": "ssh-ed25519 AAAA2"}
    assert run["parameters"]["mariadb_password"] == "generate"
    assert run["packages"]["papermill"] and "pytest" not in run["packages"]
    assert all(run[name] for name in ("user", "hostname", "command", "python", "platform"))


def test_host_keys_are_recorded_once_they_are_known(home: Path, cluster: Cluster, recorded: Recorded) -> None:
    chain = read_chain((recorded(cluster) / FILE).read_bytes())
    assert all("host_keys" not in event for event in chain.events[1:])
    fresh = Cluster("fresh", home)
    folder = home / "run"
    folder.mkdir()
    evidence = RunRecorder(folder, fresh)
    evidence.run_began([], {})
    fresh.save_nodes(cluster.nodes, "lab")
    evidence.notebook_ended(NotebookRecord("01", "provision", "completed"))
    evidence.notebook_ended(NotebookRecord("02", "post_provision", "completed"))
    one, two = (event for event in read_chain((folder / FILE).read_bytes()).events if event["event"] == "chapter")
    assert "host_keys" not in two and "addresses" not in two
    record = read_record(folder)
    assert record.host_keys == one["host_keys"] == {node.name: node.host_key for node in cluster.nodes}
    assert record.addresses == one["addresses"] == {node.name: node.private_address for node in cluster.nodes}


def test_the_git_commit_and_dirty_state_are_recorded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def git(*words: str) -> str:
        options = ["-c", "user.name=n", "-c", "user.email=e@example.org", "-c", "commit.gpgsign=false"]
        return subprocess.run(
            ["git", "-C", str(tmp_path), *options, *words], check=True, capture_output=True, text=True
        ).stdout.strip()

    assert run_context(tmp_path)["git"] is None
    git("init", "-q")
    (tmp_path / "a").touch()
    git("add", "a")
    git("commit", "-qm", "a")
    assert run_context(tmp_path)["git"] == {"commit": git("rev-parse", "HEAD"), "dirty": False}
    (tmp_path / "b").touch()
    assert run_context(tmp_path)["git"]["dirty"] is True
    monkeypatch.setenv("PATH", "/nowhere")
    assert run_context(tmp_path)["git"] is None
    assert signing_module.git_config(tmp_path, "gpg.format") == ""


# -- keys ------------------------------------------------------------------------------------------------------------


def test_the_cluster_key_is_created_once(cluster: Cluster, home: Path) -> None:
    assert not SigningKey(cluster).own_key.exists()
    first = SigningKey(cluster).public()
    own = SigningKey(cluster)
    assert own.public() == first and own.own_key.stat().st_mode & 0o077 == 0
    signature = home / "s"
    signature.write_bytes(own.sign(b"message"))
    allowed = cluster.folder / "allowed_signers"
    assert allowed.read_text() == f'swarmbook@lab namespaces="swarmbook-run" {" ".join(first.split()[:2])}\n'
    assert verify(b"message", signature, [allowed]).principal == "swarmbook@lab"
    own.sign(b"again")
    assert len(allowed.read_text().splitlines()) == 1


def test_the_run_that_destroys_the_cluster_can_be_signed(cluster: Cluster, home: Path) -> None:
    SigningKey(cluster).public()
    signing = SigningKey(cluster)
    cluster.remove()
    (home / "s").write_bytes(signing.sign(b"m"))
    assert verify(b"m", home / "s", []).key == signing.fingerprint()
    assert not cluster.folder.exists()


def test_a_run_is_signed_even_if_it_fails_before_the_cluster_exists(home: Path, recorded: Recorded) -> None:
    """Once an allowed signers file exists, an unsigned run looks as if its signature had been removed."""
    fresh = Cluster("fresh", home)
    folder = recorded(fresh, status="failed", signing=SigningKey(fresh))
    assert (folder / "manifest.json.sig").exists() and not fresh.folder.exists()
    first = SigningKey(fresh)
    assert first.fingerprint() == fingerprint((folder / SIGNER_FILE).read_text())
    assert first.own_key == home / "clusters/.records/fresh/signing_ed25519"
    assert all(
        path.stat().st_mode & 0o077 == 0 for path in (first.own_key, first.own_key.parent, first.own_key.parents[1])
    )


def test_the_key_is_deleted_with_its_cluster_but_the_allowed_signers_are_kept(
    cluster: Cluster, recorded: Recorded, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded(cluster, "one", signing=SigningKey(cluster))
    key = SigningKey(cluster).own_key
    monkeypatch.setattr(RunRecorder, "notebook_ended", lambda self, record: cluster.remove())
    folder = recorded(cluster, "two", signing=SigningKey(cluster))
    assert (folder / "manifest.json.sig").exists()
    assert not key.exists() and not key.with_suffix(".pub").exists() and key.with_name("allowed_signers").exists()
    recorded(cluster, "three", signing=SigningKey(cluster))
    assert key.exists() and len(key.with_name("allowed_signers").read_text().splitlines()) == 2


def test_a_key_at_the_legacy_location_is_used(cluster: Cluster) -> None:
    public = key(cluster.folder / "signing_ed25519")
    assert SigningKey(cluster).fingerprint() == fingerprint(public)


def test_an_explicitly_given_signing_key_takes_precedence(
    cluster: Cluster, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    a, b = key(home / "a"), key(home / "b")
    assert SigningKey(cluster, str(home / "a")).fingerprint() == fingerprint(a)
    monkeypatch.setenv("SWARMBOOK_SIGNING_KEY", str(home / "b"))
    assert SigningKey(cluster).fingerprint() == fingerprint(b)
    (home / "b.pub").unlink()
    assert SigningKey(cluster).fingerprint() == fingerprint(b)  # derived from the private key
    assert SigningKey(cluster, str(home / "a")).fingerprint() == fingerprint(a)
    SigningKey(cluster, str(home / "a")).sign(b"m")
    assert " ".join(a.split()[:2]) in (cluster.folder / "allowed_signers").read_text()
    with raises(Code.USAGE, "/none", "ssh-keygen -t ed25519"):
        SigningKey(cluster, str(home / "none"))


@pytest.mark.needs("git")
def test_the_signing_key_of_git_is_used(cluster: Cluster, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    public = key(home / "a")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(home / "gitconfig"))
    for value in (str(home / "a.pub"), public, f"key::{public}"):
        (home / "gitconfig").write_text(f"[gpg]\n format = ssh\n[user]\n signingkey = {value}\n")
        assert SigningKey(cluster).fingerprint() == fingerprint(public)
    (home / "gitconfig").write_text(f"[user]\n signingkey = {home}/a.pub\n")
    assert not SigningKey(cluster).is_personal and "lab" in SigningKey(cluster).source


@pytest.mark.slow
def test_a_key_in_an_ssh_agent_is_used(cluster: Cluster, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    public = key(home / "a", "a passphrase")
    without = SigningKey(cluster, str(home / "a"))
    with pytest.raises(CannotSign, match="ssh-keygen"):
        without.sign(b"m")
    output = subprocess.run(
        ["ssh-agent", "-a", str(home / "agent"), "-s"], check=True, capture_output=True, text=True
    ).stdout
    pid = output.split("SSH_AGENT_PID=")[1].split(";")[0]
    try:
        monkeypatch.setenv("SSH_AUTH_SOCK", str(home / "agent"))
        monkeypatch.setenv("SSH_AGENT_PID", pid)
        subprocess.run(
            ["ssh-keygen", "-q", "-p", "-P", "a passphrase", "-N", "", "-f", str(home / "a")],
            check=True,
            capture_output=True,
        )
        subprocess.run(["ssh-add", "-q", str(home / "a")], check=True)
        (home / "a").unlink()  # only the agent holds the private key now
        (home / "s").write_bytes(SigningKey(cluster, str(home / "a.pub")).sign(b"m"))
        assert verify(b"m", home / "s", []).key == fingerprint(public)
    finally:
        subprocess.run(["ssh-agent", "-k"], check=True, capture_output=True)


def test_a_signature_for_another_namespace_is_refused(home: Path) -> None:
    key(home / "a")
    done = subprocess.run(
        ["ssh-keygen", "-Y", "sign", "-q", "-n", "git", "-f", str(home / "a")],
        input=b"m",
        capture_output=True,
        check=True,
    )
    (home / "s").write_bytes(done.stdout)
    with pytest.raises(BadSignature):
        verify(b"m", home / "s", [])


def test_a_key_is_trusted_only_within_its_validity_period(cluster: Cluster, home: Path) -> None:
    (home / "s").write_bytes(SigningKey(cluster).sign(b"m"))
    allowed = cluster.folder / "allowed_signers"
    allowed.write_text(allowed.read_text().replace("namespaces=", 'valid-before="20200101",namespaces='))
    assert verify(b"m", home / "s", [allowed], datetime(2019, 6, 1, tzinfo=UTC)).principal == "swarmbook@lab"
    assert verify(b"m", home / "s", [allowed]).principal == ""


# -- unsigned --------------------------------------------------------------------------------------------------------


def test_a_run_that_cannot_be_signed_reports_the_reason(
    cluster: Cluster, recorded: Recorded, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = recorded(cluster)
    assert seal(folder, "lab", None).startswith("unsigned")
    monkeypatch.setenv("PATH", "/nowhere")
    assert seal(folder, "lab", SigningKey(cluster)).startswith("unsigned: ssh-keygen")
    monkeypatch.undo()
    (home / "bad").write_text("no key\n")
    assert seal(folder, "lab", SigningKey(cluster, str(home / "bad"))).startswith("unsigned: ssh-keygen failed: ")
    assert not list(folder.glob("signer.*")) and not (folder / "manifest.json.sig").exists()
    assert json.loads((folder / "manifest.json").read_text())["signer"] is None


def test_a_ledger_that_cannot_be_written_does_not_stop_the_run(cluster: Cluster, home: Path) -> None:
    evidence = RunRecorder(home / "gone", cluster)
    evidence.run_began([], {})
    evidence.run_interrupted("SIGINT")
    assert evidence.trouble is not None and str(home / "gone") in str(evidence.trouble)


def test_the_transcript_module_imports_no_heavy_packages() -> None:
    script = "import sys, swarmbook.model.transcript; print([m for m in ('papermill', 'nbclient', 'docker') if m in sys.modules])"
    assert subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout == "[]\n"


def test_a_sealed_notebook_is_read_only(cluster: Cluster, recorded: Recorded) -> None:
    folder = recorded(cluster, signing=SigningKey(cluster))
    assert {path.stat().st_mode & 0o222 for path in folder.glob("*.ipynb")} == {0}


def test_jupyter_opens_a_sealed_record_read_only_even_for_root(cluster: Cluster, recorded: Recorded) -> None:
    notebook = recorded(cluster, signing=SigningKey(cluster)).relative_to(cluster.root) / "05_verify_swarm.ipynb"
    contents = SimpleNamespace(root_dir=str(cluster.root), is_writable=lambda path: True)
    jupyter_extension._load_jupyter_server_extension(SimpleNamespace(contents_manager=contents))
    assert not contents.is_writable(f"/{notebook}")
    assert contents.is_writable("notebooks/05_verify_swarm.ipynb")
