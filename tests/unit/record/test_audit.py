"""The audit detects and names every change to a run folder."""

import html
import json
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.files import write_atomic
from swarmbook.cli import main
from swarmbook.model.ledger import FILE, Ledger
from swarmbook.record.audit import Report, audit
from swarmbook.record.manifest import build_manifest, canonical_json, seal
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

pytestmark = pytest.mark.needs("ssh-keygen")

Recorded = Callable[..., Path]
SIGNER_FILES = ("clusters/lab/allowed_signers", "clusters/.records/lab/allowed_signers")
NOTEBOOK = "02_post_provision.ipynb"


@pytest.fixture
def run(cluster: Cluster, recorded: Recorded) -> Path:
    return recorded(cluster, signing=SigningKey(cluster))


@pytest.fixture
def unsigned(cluster: Cluster, recorded: Recorded) -> Path:
    return recorded(cluster, "unsigned")


def assert_finding(
    folder: Path, *words: str, code: int = 1, signers: str | None = None, error: Code | None = None
) -> Report:
    report = audit(folder, folder.parents[2], signers)
    assert report.exit_code == code and error in (None, report.code), report
    assert all(word in report.finding for word in words), report.finding
    return report


def test_an_untouched_run_passes_the_audit(run: Path, home: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    report = audit(run, home)
    assert (report.exit_code, report.finding, report.status, report.run, report.cluster) == (
        0,
        "",
        "completed",
        "one",
        "lab",
    )
    assert report.signature.startswith("by swarmbook@lab, SHA256:")
    elsewhere = tmp_path_factory.mktemp("auditor")
    copy = shutil.copytree(run, elsewhere / "copied")
    assert audit(copy, elsewhere).code == Code.RECORD_REPLAYED.value, "a renamed copy needs an explicit run name"
    reported = audit(copy, elsewhere, run="one")
    assert "SHA256:" in reported.signature
    assert (reported.exit_code, reported.code) == (4, Code.RECORD_NOT_VOUCHED.value)
    trusted = audit(copy, elsewhere, str(home / "clusters/lab/allowed_signers"), run="one")
    assert trusted.exit_code == 0 and trusted.signature.startswith("by swarmbook@lab")


@pytest.mark.parametrize("status", ["failed", "interrupted", "completed"])
def test_an_unsigned_run_is_intact_but_not_trusted(
    cluster: Cluster, recorded: Recorded, home: Path, status: str
) -> None:
    report = audit(recorded(cluster, status=status), home)
    assert (report.exit_code, report.status, report.signature) == (4, status, "unsigned"), "intact, but not trusted"
    (home / "signers").touch()
    assert_finding(home / "runs/lab/one", error=Code.RECORD_UNSIGNED, signers=str(home / "signers"))


@pytest.mark.slow
@settings(max_examples=40)
@given(
    name=st.sampled_from([FILE, "manifest.json", "manifest.json.sig", NOTEBOOK, "summary.json"]),
    data=st.data(),
    signed=st.booleans(),
)
def test_a_flipped_bit_is_detected(run: Path, unsigned: Path, name: str, data: st.DataObject, signed: bool) -> None:
    path = (run if signed or name.endswith(".sig") else unsigned) / name
    original = path.read_bytes()
    at, bit = data.draw(st.integers(0, len(original) - 1)), data.draw(st.integers(0, 7))
    try:
        path.chmod(0o644)
        path.write_bytes(original[:at] + bytes([original[at] ^ 1 << bit]) + original[at + 1 :])
        report = audit(path.parent, path.parents[3])
        assert report.exit_code in (1, 2) and report.finding, report
        # In an unsigned run, a changed hash in the manifest may be reported as a change to the hashed file.
        if signed or name != "manifest.json":
            assert name in report.finding, report
    finally:
        path.write_bytes(original)


@pytest.mark.slow
@settings(max_examples=30)
@given(data=st.data())
def test_a_removed_or_moved_ledger_line_is_detected(run: Path, data: st.DataObject) -> None:
    path = run / FILE
    original = path.read_bytes()
    lines = original.splitlines(keepends=True)
    at = data.draw(st.integers(0, len(lines) - 1))
    to = data.draw(st.integers(-1, len(lines) - 1).filter(lambda n: n != at))
    line = lines.pop(at)
    if to >= 0:
        lines.insert(to, line)
    try:
        path.write_bytes(b"".join(lines))
        assert_finding(run, FILE, "line")
    finally:
        path.write_bytes(original)


def test_a_rewritten_ledger_is_detected(run: Path) -> None:
    events = [json.loads(line) for line in (run / FILE).read_text().splitlines()]
    (run / FILE).unlink()
    Ledger(run).extend(
        (e.pop("event"), {k: v for k, v in e.items() if k not in ("seq", "prev", "time")}) for e in events
    )
    assert_finding(run, FILE, "rewritten")


def test_the_audit_identifies_an_edited_ledger_line(run: Path) -> None:
    text = (run / FILE).read_text()
    assert '"seen":"yes"' in text
    (run / FILE).write_text(text.replace('"seen":"yes"', '"seen":"no."', 1))
    number = next(i for i, line in enumerate(text.splitlines(), 1) if '"seen":"yes"' in line)
    assert_finding(run, FILE, f"line {number}", f"line {number + 1}", error=Code.RECORD_CHANGED)


def test_added_missing_replaced_and_changed_files_are_detected(run: Path) -> None:
    (run / "zz.txt").touch()
    assert_finding(run, "zz.txt", "added")
    (run / "zz.txt").unlink()
    (run / "deep").mkdir()
    (run / "deep" / "x").touch()
    assert_finding(run, "deep/x", "added")
    shutil.rmtree(run / "deep")
    for name in (NOTEBOOK, "summary.json", "signer.pub"):
        (run / name).rename(run.parent / "aside")
        assert_finding(run, name, "missing")
        (run / name).symlink_to(run.parent / "aside")
        assert_finding(run, name, "replaced")
        (run / name).unlink()
        (run.parent / "aside").rename(run / name)
    (run / NOTEBOOK).rename(run / "x")
    (run / "05_verify_swarm.ipynb").rename(run / NOTEBOOK)
    (run / "x").rename(run / "05_verify_swarm.ipynb")
    assert_finding(run, NOTEBOOK, "changed")


def test_a_symlink_to_a_folder_counts_as_an_added_file(run: Path) -> None:
    (run / "logs").symlink_to("/usr")
    assert_finding(run, "logs", "added")


def test_a_manifest_that_does_not_match_the_run_is_detected(unsigned: Path) -> None:
    sealed = json.loads((unsigned / "manifest.json").read_bytes())
    for name, value in (
        ("run", "another"),
        ("cluster", "another"),
        ("ledger", {**sealed["ledger"], "lines": 1}),
    ):
        (unsigned / "manifest.json").write_bytes(canonical_json({**sealed, name: value}))
        assert_finding(unsigned, "manifest.json", f"its {name}", error=Code.RECORD_CHANGED)
    for odd in ({**sealed, "more": 1}, {**sealed, "files": [{}]}, {**sealed, "run": None}, {**sealed, "ledger": 1}):
        (unsigned / "manifest.json").write_bytes(canonical_json(odd))
        assert_finding(unsigned, "manifest.json", "changed")
    (unsigned / "manifest.json").write_text(json.dumps(sealed))  # the same content, but not in canonical form
    assert_finding(unsigned, "manifest.json", "changed")


def _sign(run: Path, key: Path) -> None:
    command = ["ssh-keygen", "-Y", "sign", "-q", "-n", "swarmbook-run", "-f", str(key)]
    raw = (run / "manifest.json").read_bytes()
    done = subprocess.run(command, input=raw, capture_output=True, check=True)
    (run / "manifest.json.sig").write_bytes(done.stdout)


def test_a_signature_is_reported_if_the_manifest_names_no_signer(unsigned: Path, home: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / "foreign")], check=True)
    _sign(unsigned, home / "foreign")
    assert_finding(unsigned, "SHA256:", "unsigned", error=Code.RECORD_FOREIGN_KEY)


def test_a_stored_public_key_that_does_not_match_the_signature_is_detected(run: Path, home: Path) -> None:
    """There is no allowed signers file, and signer.pub is not the key that made the signature."""
    for name in SIGNER_FILES:
        (home / name).unlink()
    for name in ("foreign", "other"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / name)], check=True)
    (run / "signer.pub").write_bytes((home / "other.pub").read_bytes())
    (run / "manifest.json").write_bytes(
        build_manifest(run, "lab", SigningKey(Cluster("lab", home), str(home / "foreign")).fingerprint())
    )
    _sign(run, home / "foreign")
    assert_finding(run, "signer.pub", error=Code.RECORD_FOREIGN_KEY)


def test_a_signature_that_is_missing_truncated_or_made_with_another_key_is_detected(run: Path, home: Path) -> None:
    signature = (run / "manifest.json.sig").read_bytes()
    (run / "manifest.json.sig").unlink()
    assert_finding(run, "manifest.json.sig", "missing", "SHA256:")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / "foreign")], check=True)

    def sign() -> None:
        command = ["ssh-keygen", "-Y", "sign", "-q", "-n", "swarmbook-run", "-f", str(home / "foreign")]
        raw = (run / "manifest.json").read_bytes()
        (run / "manifest.json.sig").write_bytes(
            subprocess.run(command, input=raw, capture_output=True, check=True).stdout
        )

    sign()
    assert_finding(run, "manifest", "SHA256:", error=Code.RECORD_FOREIGN_KEY)
    manifest = json.loads((run / "manifest.json").read_bytes())
    forged = SigningKey(Cluster("lab", home), str(home / "foreign"))
    (run / "signer.pub").write_text(forged.public() + "\n")
    # Forge a manifest that matches the changed files.
    (run / "manifest.json").write_bytes(build_manifest(run, "lab", forged.fingerprint()))
    sign()
    assert_finding(run, forged.fingerprint(), "allowed_signers", error=Code.RECORD_FOREIGN_KEY)
    for name in SIGNER_FILES:
        (home / name).unlink()
    assert "checked" in audit(run, home).signature
    (run / "manifest.json").write_bytes(canonical_json(manifest))
    (run / "manifest.json.sig").write_bytes(signature[:-40])
    assert_finding(run, "manifest.json.sig", "changed")


@pytest.mark.needs("git")
def test_allowed_signers_come_from_the_environment_or_git(
    run: Path, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own = home / "clusters/lab/allowed_signers"
    line = own.rename(home / "signers").read_text()
    (home / SIGNER_FILES[1]).unlink()
    (home / "gitconfig").write_text(f'[gpg "ssh"]\n allowedSignersFile = {home}/signers\n')
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(home / "gitconfig"))
    assert f"{home}/signers" in audit(run, home).signature
    (home / "other").write_text("# no one\n")
    monkeypatch.setenv("SWARMBOOK_ALLOWED_SIGNERS", str(home / "other"))
    assert_finding(run, f"{home}/other", error=Code.RECORD_FOREIGN_KEY)
    (home / "other").write_text(line.replace("namespaces=", 'valid-before="20200101",namespaces='))
    assert_finding(run, error=Code.RECORD_FOREIGN_KEY)  # the key had expired when the run was signed
    (home / "other").write_text(line.replace("namespaces=", 'valid-after="20200101",namespaces='))
    assert "swarmbook@lab" in audit(run, home).signature


def test_a_run_with_a_stripped_signature_is_never_trusted(run: Path, home: Path) -> None:
    signers = shutil.copy(home / "clusters/lab/allowed_signers", home / "signers")
    for name in ("manifest.json.sig", "signer.pub"):
        (run / name).unlink()
    (run / "manifest.json").write_bytes(build_manifest(run, "lab", None))
    assert_finding(run, error=Code.RECORD_UNSIGNED)
    assert_finding(run, error=Code.RECORD_UNSIGNED, signers=str(signers))
    (run / "manifest.intoto.jsonl").unlink()
    for name in SIGNER_FILES:
        (home / name).unlink()
    assert_finding(run, "unsigned", code=4, error=Code.RECORD_NOT_VOUCHED)
    with raises(Code.USAGE, "allowed_signers", "/none"):
        audit(run, home, str(home / "none"))


def test_without_ssh_keygen_only_the_signature_is_left_unchecked(
    run: Path, unsigned: Path, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    for name in SIGNER_FILES:
        (home / name).unlink()
    assert audit(unsigned, home).exit_code == 4
    assert_finding(run, "ssh-keygen", code=3, error=Code.RECORD_NOT_READ)
    write_atomic(run / NOTEBOOK, "{}")
    assert_finding(run, NOTEBOOK, "changed")


def edit_and_reseal(folder: Path, change: Callable[[dict[str, Any]], None], name: str) -> None:
    data = json.loads((folder / name).read_text())
    change(data)
    write_atomic(folder / name, json.dumps(data))
    (folder / "manifest.json").write_bytes(build_manifest(folder, "lab", None))


@pytest.mark.parametrize(
    ("name", "change", "words"),
    [
        (
            NOTEBOOK,
            lambda d: d["metadata"]["papermill"].update(status="failed"),
            "02_post_provision.ipynb is failed, but the ledger records completed",
        ),
        (NOTEBOOK, lambda d: d.clear(), "not in the format that swarmbook writes"),
        ("summary.json", lambda d: d.update(exit_code=1), "summary.json: exit_code is 1, but the ledger records 0"),
        ("summary.json", lambda d: d["chapters"][1].update(status="failed"), "05 verify_swarm is failed"),
        ("summary.json", lambda d: d["chapters"].pop(), "05 is missing"),
    ],
)
def test_notebooks_and_summary_must_agree_with_the_ledger(
    unsigned: Path, name: str, change: Callable[[dict[str, Any]], None], words: str
) -> None:
    edit_and_reseal(unsigned, change, name)
    assert_finding(unsigned, words)


def test_a_killed_run_is_reported_as_unfinished(unsigned: Path) -> None:
    (unsigned / "manifest.json").unlink()
    assert_finding(unsigned, "manifest.json", error=Code.RECORD_UNFINISHED)
    original = (unsigned / FILE).read_bytes()
    lines = original.splitlines(keepends=True)
    (unsigned / FILE).write_bytes(b"".join(lines[:7]))
    assert_finding(unsigned, FILE, error=Code.RECORD_CHANGED)
    shutil.rmtree(unsigned.parents[2] / "clusters/.records")
    assert_finding(unsigned, "7 events", error=Code.RECORD_UNFINISHED)
    (unsigned / FILE).write_bytes(b"".join(lines[:7]) + lines[7][:30])
    assert "line 8" in assert_finding(unsigned, "7 events", error=Code.RECORD_UNFINISHED).notes[0]
    (unsigned / ".02_post_provision.ipynb.k3j2").write_text("{")
    notes = assert_finding(unsigned, "7 events", error=Code.RECORD_UNFINISHED).notes
    assert len(notes) == 2 and notes[0].startswith(".02_post_provision.ipynb.k3j2:")
    (unsigned / FILE).write_bytes(original.replace(b'"sw2"', b'"sw3"'))
    assert_finding(unsigned, FILE, error=Code.RECORD_CHANGED)


def test_an_unreadable_run_exits_with_2(unsigned: Path, home: Path) -> None:
    assert_finding(home / "runs" / "lab" / "none", "no such folder", code=2)
    (home / "runs" / "lab" / "empty").mkdir()
    assert_finding(home / "runs" / "lab" / "empty", "not a run folder", code=2)
    manifest, ledger = (unsigned / "manifest.json").read_bytes(), (unsigned / FILE).read_bytes()
    (unsigned / "manifest.json").write_bytes(manifest[:100])
    assert_finding(unsigned, "manifest.json", "truncated", code=2)
    (unsigned / "manifest.json").write_bytes(manifest.replace(b'"format": 2', b'"format": 3'))
    assert_finding(unsigned, "format 3", code=2)
    (unsigned / "manifest.json").write_bytes(manifest)
    (unsigned / FILE).write_bytes(b'{"event":"run","format":7}\n' + ledger)
    assert_finding(unsigned, "format 7", code=2)
    (unsigned / FILE).write_bytes(b"")
    assert_finding(unsigned, "truncated", code=2)


@pytest.mark.long
def test_a_run_with_a_thousand_steps_passes_the_audit(cluster: Cluster, recorded: Recorded, home: Path) -> None:
    run = recorded(cluster, steps=500, checks=[*_passing_checks(7)], signing=SigningKey(cluster))
    report = audit(run, home)
    assert (report.exit_code, report.finding, report.files) == (0, "", 8) and report.events > 10_000


def _passing_checks(count: int) -> list[Any]:
    from swarmbook.model.checks import Check

    return [Check("sw1", f"check {n}", "wanted", "wanted", True) for n in range(count)]


def test_the_audit_command_prints_the_result_as_text_and_json(run: Path, home: Path) -> None:
    cli = CliRunner()
    done = cli.invoke(main, ["audit", str(run)])
    assert done.exit_code == 0 and "swarmbook@lab" in done.output
    report_json = json.loads(cli.invoke(main, ["audit", str(run), "--json"]).output)
    assert report_json["ok"] is True and report_json["events"] > 10
    (run / "zz").touch()
    done = cli.invoke(main, ["audit", str(run)])
    line, _advice = done.output.splitlines()
    assert done.exit_code == 1 and line.startswith(f"{run}: ") and " zz " in line and "added" in line
    assert json.loads(cli.invoke(main, ["audit", str(run), "--json"]).output)["finding"] in line
    assert cli.invoke(main, ["audit", str(home)]).exit_code == 2
    assert cli.invoke(main, ["audit", str(run), "--allowed-signers", "none"]).exit_code == 2


def test_the_report_of_a_sealed_run_shows_its_signature(run: Path, tmp_path: Path) -> None:
    out = tmp_path / "report.html"
    assert CliRunner().invoke(main, ["report", str(run), "--out", str(out)]).exit_code == 0
    assert "by swarmbook@lab, SHA256:" in out.read_text()
    write_atomic(run / NOTEBOOK, "{}")
    assert CliRunner().invoke(main, ["report", str(run), "--out", str(out)]).exit_code == 0
    finding = assert_finding(run, NOTEBOOK, "changed").finding
    assert html.escape(finding) in out.read_text()
    assert CliRunner().invoke(main, ["report", str(run)]).exit_code == 2, "nothing may be written into a sealed folder"


VIEWER_FILES = [
    ".ipynb_checkpoints/02_post_provision-checkpoint.ipynb",
    "logs/.DS_Store",
    ".summary.json.swp",
    "summary.json~",
    "Thumbs.db",
]


def add_files(run: Path, names: list[str]) -> None:
    for name in names:
        (run / name).parent.mkdir(exist_ok=True)
        (run / name).write_text("added")


def test_a_viewers_files_are_mentioned_and_do_not_hide_a_change(run: Path, home: Path) -> None:
    before = audit(run, home)
    add_files(run, VIEWER_FILES)
    after = audit(run, home)
    assert (after.exit_code, after.files) == (0, before.files)
    assert all(name in "".join(after.notes) for name in VIEWER_FILES)
    (run / NOTEBOOK).rename(run / f"{NOTEBOOK}~")
    assert audit(run, home).exit_code == 1
    (run / NOTEBOOK).symlink_to(f"{NOTEBOOK}~")
    assert audit(run, home).exit_code == 1


@pytest.mark.parametrize("name", [".hidden", "ipynb_checkpoints/a.ipynb", "logs~/sw1.txt", "report (1).html"])
def test_other_added_files_fail_the_audit(run: Path, home: Path, name: str) -> None:
    add_files(run, [name])
    assert audit(run, home).exit_code == 1


def test_a_report_lists_only_the_signed_outputs(unsigned: Path, home: Path) -> None:
    add_files(unsigned, ["outputs/totals~"])
    seal(unsigned, "lab", None)
    add_files(unsigned, ["outputs/result.csv~", "outputs/.DS_Store"])
    page = home / "page.html"
    assert CliRunner().invoke(main, ["report", str(unsigned), "--out", str(page)]).exit_code == 0
    assert set(re.findall(r'href="[^"]*outputs/([^"]+)"', page.read_text())) == {"totals~"}


def test_a_viewers_files_are_never_signed(unsigned: Path, home: Path) -> None:
    add_files(unsigned, [*VIEWER_FILES, "outputs/totals~"])
    seal(unsigned, "lab", None)
    signed = {entry["path"] for entry in json.loads((unsigned / "manifest.json").read_text())["files"]}
    assert signed.isdisjoint(VIEWER_FILES) and "outputs/totals~" in signed
    (unsigned / "outputs/totals~").write_text("changed")
    assert audit(unsigned, home).exit_code == 1
