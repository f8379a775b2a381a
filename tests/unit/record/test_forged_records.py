"""The command line refuses each kind of forged record with its own code and message, and accepts genuine ones.

The attacker can write to ``runs/`` and to plan files, but not to ``clusters/``, which holds the keys and the allowed
signers.
"""

import base64
import json
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key, load_ssh_public_key

from swarmbook import __version__
from swarmbook.api.results import Run
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.cli import main
from swarmbook.cli import run as running
from swarmbook.model.ledger import FILE, Ledger
from swarmbook.model.plan import Plan
from swarmbook.params import Params
from swarmbook.record import envelope
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.manifest import build_manifest
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster

pytestmark = pytest.mark.needs("ssh-keygen")

Recorded = Callable[..., Path]
FIRST, SECOND, THIRD = (f"2026-11-23T15-0{minute}-00Z" for minute in range(3))
PARAMETERS = Params(nodes=["sw1", "sw2"], swarm_managers=1).model_dump(exclude={"confirm"})
SIGNED = ("manifest.json.sig", "signer.pub", envelope.FILE)


@pytest.fixture
def runs(cluster: Cluster, recorded: Recorded) -> Path:
    """Create three runs of the cluster `lab`, signed with its key."""
    for name in (FIRST, SECOND, THIRD):
        recorded(cluster, name, parameters=PARAMETERS, signing=SigningKey(cluster))
    return cluster.root / "runs" / "lab"


@pytest.fixture
def attacker(home: Path) -> Path:
    """Create the attacker's key."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / "attacker")], check=True)
    return home / "attacker"


@pytest.fixture
def started(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """Replace the session with a stub, and record the runs that would start."""
    found: list[dict[str, Any]] = []

    class Session:
        def __init__(self, params: Params, numbers: list[str], what: str, **options: Any) -> None:
            found.append({"params": params, "numbers": numbers, **options})

        def run(self) -> Run:
            return Run(None)

    monkeypatch.setattr("swarmbook.api.functions.Session", Session)
    return found


def cli(*arguments: object) -> tuple[int, str]:
    done = CliRunner().invoke(main, [str(argument) for argument in arguments])
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


def assert_refused(code: Code, *words: str, of: Path, exit_code: int = 1, options: tuple[object, ...] = ()) -> None:
    """Assert that the audit refuses the run, both as JSON and as text."""
    status, output = cli("audit", of, "--json", *options)
    report = json.loads(output)
    assert (status, report["exit_code"], report["code"], report["ok"]) == (exit_code, exit_code, code.value, False), (
        output
    )
    status, output = cli("audit", of, *options)
    assert status == exit_code and all(word in output for word in words), output
    assert "unchanged since it was recorded" not in output


def rewrite(folder: Path, change: Callable[[dict[str, Any]], None]) -> None:
    """Apply `change` to every event and rewrite the ledger with a valid hash chain."""
    events = [json.loads(line) for line in (folder / FILE).read_text().splitlines()]
    (folder / FILE).unlink()
    for event in events:
        change(event)
    Ledger(folder).extend(
        (e.pop("event"), {k: v for k, v in e.items() if k not in ("seq", "prev", "time")}) for e in events
    )


def sign(folder: Path, key: Path, cluster: str = "lab") -> None:
    """Seal a folder with a key, as swarmbook would."""
    signing = SigningKey(Cluster(cluster, folder.parents[2] / "elsewhere"), str(key))
    (folder / envelope.FILE).unlink(missing_ok=True)
    (folder / "signer.pub").write_text(signing.public() + "\n")
    raw = build_manifest(folder, cluster, signing.fingerprint())
    (folder / "manifest.json").write_bytes(raw)
    (folder / "manifest.json.sig").write_bytes(signing.sign(raw))
    envelope.write(folder, raw, signing)


def strip(folder: Path) -> None:
    """Remove the signature files and write an unsigned manifest."""
    for name in SIGNED:
        (folder / name).unlink(missing_ok=True)
    (folder / "manifest.json").write_bytes(build_manifest(folder, "lab", None))


def hide_activity(event: dict[str, Any]) -> None:
    """Falsify the user and the commands in an event."""
    if event["event"] == "run":
        event["user"] = "somebody-else"
    if event["event"] == "command":
        event["text"] = "echo nothing happened"


def inject_package(event: dict[str, Any]) -> None:
    """Add a parameter that would install a package on every node."""
    if event["event"] == "run":
        event["parameters"] = {**event["parameters"], "packages": ["evil"]}


# -- genuine runs --------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_genuine_runs_are_accepted(runs: Path, started: list[dict[str, Any]]) -> None:
    for name in (FIRST, SECOND, THIRD):
        status, output = cli("audit", runs / name)
        assert status == 0 and "swarmbook@lab" in output, output
    report = json.loads(cli("audit", runs / THIRD, "--json")[1])
    assert (report["ok"], report["code"], report["notes"]) == (True, "", [])
    assert SECOND in report["before"] and envelope.FILE in report["envelope"]
    assert report["before"] in output and report["envelope"] in output
    (runs / SECOND).rename(runs.parent / SECOND)
    assert_refused(Code.RUN_BEFORE_MISSING, SECOND, of=runs / THIRD)  # so the previous run was really checked
    (runs.parent / SECOND).rename(runs / SECOND)
    status, output = cli("audit", runs)
    assert status == 0 and "3 runs" in output, output
    assert json.loads(cli("audit", runs, "--json")[1])["ok"] is True
    assert cli("run", "--resume", runs / THIRD)[0] == 0 and started[0]["params"].packages == []


@pytest.mark.slow
def test_an_unmodified_copy_of_a_run_passes_the_audit_if_its_run_id_is_given(
    runs: Path, home: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    copy = shutil.copytree(runs / THIRD, tmp_path_factory.mktemp("auditor") / "what-ana-sent")
    options = ("--allowed-signers", home / "clusters/lab/allowed_signers")
    assert_refused(Code.RECORD_REPLAYED, "--run " + THIRD, of=copy, options=options)
    status, output = cli("audit", copy, "--run", THIRD, *options)
    assert status == 0 and SECOND in output and f"{SECOND}, unchanged" not in output, output
    assert cli("audit", copy, "--run", THIRD, "--cluster", "lab")[0] == 0
    assert_refused(Code.RECORD_NOT_VOUCHED, of=copy, exit_code=4, options=("--run", THIRD))


# -- forged runs ---------------------------------------------------------------------------------------------------------


def test_a_rewritten_ledger_without_a_signature_is_refused(runs: Path) -> None:
    rewrite(runs / THIRD, hide_activity)
    strip(runs / THIRD)
    assert_refused(Code.RECORD_UNSIGNED, "clusters/lab/allowed_signers", of=runs / THIRD)


@pytest.mark.slow
def test_an_unsigned_run_is_refused_if_allowed_signers_exist(cluster: Cluster, runs: Path, recorded: Recorded) -> None:
    unsigned = recorded(cluster, "2026-11-23T15-09-00Z")
    assert_refused(Code.RECORD_UNSIGNED, of=unsigned)
    assert cli("audit", runs)[0] == 1


def test_a_run_that_claims_another_cluster_is_refused(runs: Path, attacker: Path) -> None:
    """Otherwise the forged run could choose the allowed signers file that it is checked against."""
    rewrite(runs / THIRD, lambda event: event.update(cluster="Lab") if event["event"] == "run" else None)
    sign(runs / THIRD, attacker, "Lab")
    assert_refused(Code.RECORD_OF_ANOTHER_CLUSTER, "Lab", "lab", of=runs / THIRD)


@pytest.mark.slow
def test_a_run_signed_with_an_unknown_key_is_refused(runs: Path, attacker: Path) -> None:
    rewrite(runs / THIRD, hide_activity)
    sign(runs / THIRD, attacker)
    assert_refused(Code.RECORD_FOREIGN_KEY, of=runs / THIRD)


@pytest.mark.slow
def test_a_run_signed_with_the_key_of_another_cluster_is_refused(runs: Path, attacker: Path, home: Path) -> None:
    rewrite(runs / THIRD, hide_activity)
    sign(runs / THIRD, attacker)
    public = " ".join((home / "attacker.pub").read_text().split()[:2])
    (home / "ours").write_text(f'swarmbook@shop namespaces="swarmbook-run" {public}\n')
    words = "swarmbook@shop"
    assert_refused(Code.RECORD_FOREIGN_KEY, words, of=runs / THIRD, options=("--allowed-signers", home / "ours"))


def test_a_run_signed_with_an_expired_key_is_refused(runs: Path, home: Path) -> None:
    line = (home / "clusters/lab/allowed_signers").read_text()
    (home / "ours").write_text(line.replace("namespaces=", 'valid-before="20200101",namespaces='))
    assert_refused(Code.RECORD_FOREIGN_KEY, of=runs / THIRD, options=("--allowed-signers", home / "ours"))


def test_an_old_run_copied_under_a_new_run_id_is_refused(runs: Path) -> None:
    """Otherwise an attacker could replace the record of a failed run with a copy of a successful one."""
    replayed = shutil.copytree(runs / FIRST, runs / "2026-11-23T15-05-00Z")
    assert_refused(Code.RECORD_REPLAYED, f"found {FIRST}", "expected 2026-11-23T15-05-00Z", of=replayed)
    shutil.rmtree(runs / THIRD)
    replayed.rename(runs / THIRD)
    assert_refused(Code.RECORD_REPLAYED, f"found {FIRST}", f"expected {THIRD}", of=runs / THIRD)


@pytest.mark.slow
def test_a_deleted_previous_run_is_detected(runs: Path) -> None:
    shutil.rmtree(runs / SECOND)
    assert_refused(Code.RUN_BEFORE_MISSING, SECOND, of=runs / THIRD)
    status, output = cli("audit", runs)
    assert status == 1 and SECOND in output and "missing" in output, output


@pytest.mark.slow
def test_a_replaced_previous_run_is_detected(runs: Path, attacker: Path, home: Path) -> None:
    """Replacing the previous run is detected even if a trusted key signed the replacement."""
    rewrite(runs / SECOND, hide_activity)
    sign(runs / SECOND, home / "clusters/.records/lab/signing_ed25519")
    assert_refused(Code.RUN_BEFORE_DIFFERS, SECOND, of=runs / THIRD)
    assert_refused(Code.RECORD_CHANGED, of=runs / SECOND)


def test_a_deleted_newest_run_is_detected(runs: Path) -> None:
    """Only the local journal reveals the deletion, because no later run has recorded the deleted run's last hash."""
    shutil.rmtree(runs / THIRD)
    status, output = cli("audit", runs)
    assert status == 1 and THIRD in output and "missing" in output, output


@pytest.mark.slow
def test_a_run_inserted_between_two_recorded_runs_is_detected(
    runs: Path, home: Path, recorded: Recorded, cluster: Cluster
) -> None:
    added = runs / "2026-11-23T15-01-30Z"
    shutil.copytree(runs / SECOND, added)
    rewrite(added, lambda event: event.update(run=added.name) if event["event"] == "run" else None)
    sign(added, home / "clusters/.records/lab/signing_ed25519")
    status, output = cli("audit", runs, "--json")
    (found,) = json.loads(output)["findings"][-1:]
    assert (status, found["code"]) == (1, "run-before-differs") and added.name in found["finding"], output


def test_a_swapped_public_key_is_detected(runs: Path, attacker: Path, home: Path) -> None:
    shutil.copy(home / "attacker.pub", runs / THIRD / "signer.pub")
    assert_refused(Code.RECORD_CHANGED, "signer.pub", of=runs / THIRD)


def _edit_payload(folder: Path, change: Callable[[dict[str, Any]], None]) -> None:
    dsse = json.loads((folder / envelope.FILE).read_text())
    statement = json.loads(base64.b64decode(dsse["payload"]))
    change(statement)
    dsse["payload"] = base64.b64encode(json.dumps(statement).encode()).decode()
    (folder / envelope.FILE).write_text(json.dumps(dsse) + "\n")


def test_a_changed_envelope_payload_is_detected(runs: Path) -> None:
    _edit_payload(
        runs / THIRD, lambda statement: statement["predicate"]["runDetails"]["metadata"].update(finishedOn="2020-01-01")
    )
    assert_refused(Code.ENVELOPE_WRONG, "payload", of=runs / THIRD)


def test_the_envelope_of_another_run_is_refused(runs: Path) -> None:
    shutil.copy(runs / SECOND / envelope.FILE, runs / THIRD / envelope.FILE)
    assert_refused(Code.ENVELOPE_WRONG, SECOND, of=runs / THIRD)


@pytest.mark.parametrize("name", ["_STATEMENT_TYPE", "_PREDICATE_TYPE", "_BUILD_TYPE"])
def test_a_newer_in_toto_format_is_reported_as_unsupported_instead_of_forged(
    runs: Path, cluster: Cluster, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    folder = runs / THIRD
    with monkeypatch.context() as later:
        later.setattr(envelope, name, "urn:of:later")
        envelope.write(folder, (folder / "manifest.json").read_bytes(), SigningKey(cluster, None))
    status, output = cli("audit", folder)
    assert status == 2 and "urn:of:later" in output, output


def test_an_envelope_signed_with_another_key_is_refused(runs: Path, attacker: Path) -> None:
    aside = shutil.copytree(runs / THIRD, runs.parent / "aside" / THIRD)
    sign(aside, attacker)
    shutil.copy(aside / envelope.FILE, runs / THIRD / envelope.FILE)
    assert_refused(Code.ENVELOPE_WRONG, "SHA256:", of=runs / THIRD)


def test_an_envelope_on_an_unsigned_run_is_refused(
    cluster: Cluster, recorded: Recorded, attacker: Path, runs: Path
) -> None:
    unsigned = recorded(Cluster("bare", cluster.root), "2026-11-23T15-09-00Z")
    shutil.copy(runs / THIRD / envelope.FILE, unsigned / envelope.FILE)
    assert_refused(Code.ENVELOPE_WRONG, envelope.FILE, of=unsigned)


# -- runs without a trusted signer ---------------------------------------------------------------------------------------


def test_an_unsigned_run_without_allowed_signers_is_not_trusted(home: Path, recorded: Recorded) -> None:
    folder = recorded(Cluster("bare", home), "2026-11-23T15-09-00Z")
    assert_refused(Code.RECORD_NOT_VOUCHED, "unsigned", of=folder, exit_code=4)
    code, output = cli("audit", folder, "--remember")
    assert code == 2 and "signer.pub" in output


@pytest.mark.slow
def test_once_the_auditor_trusts_a_key_runs_signed_with_other_keys_are_refused(
    runs: Path, attacker: Path, monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """An auditor without an allowed signers file trusts no run until `audit --remember` saves a key."""
    auditor = tmp_path_factory.mktemp("auditor")
    received = shutil.copytree(runs, auditor / "runs" / "lab")
    monkeypatch.setenv("SWARMBOOK_HOME", str(auditor))
    assert_refused(Code.RECORD_NOT_VOUCHED, "--remember", of=received / FIRST, exit_code=4)
    assert cli("audit", received)[0] == 4
    forged = shutil.copytree(received, auditor / "forged")
    rewrite(received / THIRD, hide_activity)
    sign(received / THIRD, attacker)
    status, output = cli("audit", received)
    assert (
        status == 1
        and json.loads(cli("audit", received, "--json")[1])["findings"][-1]["code"] == Code.RECORD_FOREIGN_KEY.value
    ), output
    status, output = cli("audit", received / FIRST, "--remember")
    assert status == 0 and "clusters/.records/lab/allowed_signers" in output, output
    assert_refused(Code.RECORD_FOREIGN_KEY, of=received / THIRD)
    code, output = cli("audit", forged / FIRST, "--remember")
    assert code == 2 and "--cluster NAME" in output


def test_the_allowed_signers_are_kept_after_the_cluster_is_deleted(runs: Path, cluster: Cluster) -> None:
    cluster.remove()
    assert cli("audit", runs / THIRD)[0] == 0
    rewrite(runs / THIRD, hide_activity)
    strip(runs / THIRD)
    assert_refused(Code.RECORD_UNSIGNED, of=runs / THIRD)


# -- killed runs -------------------------------------------------------------------------------------------------------


def kill(cluster: Cluster, name: str) -> Path:
    """Start a run and leave it unfinished."""
    from swarmbook.model.results import NotebookJob

    folder = cluster.root / "runs" / cluster.name / name
    folder.mkdir(parents=True)
    evidence = RunRecorder(folder, cluster, SigningKey(cluster))
    evidence.run_began([NotebookJob(cluster.root / "none.ipynb", {}, "02", "post_provision")], PARAMETERS)
    return folder


@pytest.mark.slow
def test_a_killed_run_is_trusted_once_a_later_run_records_its_last_hash(
    runs: Path, cluster: Cluster, recorded: Recorded, started: list[dict[str, Any]]
) -> None:
    killed = kill(cluster, "2026-11-23T15-03-00Z")
    assert_refused(Code.RECORD_UNFINISHED, "killed", of=killed)
    assert cli("audit", runs)[0] == 1, "no later run has recorded its last hash yet"
    recorded(cluster, "2026-11-23T15-04-00Z", signing=SigningKey(cluster))
    status, output = cli("audit", runs)
    assert status == 0 and "killed" in output.replace(str(runs), ""), output
    assert cli("run", "--resume", killed)[0] == 0 and len(started) == 1, "this computer recorded its start"
    rewrite(killed, inject_package)
    assert_refused(Code.RECORD_CHANGED, of=killed)
    assert cli("audit", runs)[0] == 1


@pytest.mark.slow
def test_events_appended_to_a_killed_run_are_not_trusted(
    runs: Path, cluster: Cluster, recorded: Recorded, started: list[dict[str, Any]]
) -> None:
    """Anyone can extend the hash chain of an unsealed ledger, so only the locally recorded part counts."""
    killed = kill(cluster, "2026-11-23T15-03-00Z")
    recorded(cluster, "2026-11-23T15-04-00Z", signing=SigningKey(cluster))
    assert cli("audit", runs)[0] == 0
    first = json.loads((killed / FILE).read_text().splitlines()[0])
    inject_package(first)
    forged = {key: value for key, value in first.items() if key not in ("event", "seq", "prev", "time")}
    Ledger(killed).extend(
        [
            ("run", forged),
            ("chapter", {"number": "91", "name": "cancel", "status": "running"}),
            ("chapter", {"number": "02", "name": "post_provision", "status": "completed"}),
        ]
    )
    assert cli("run", "--resume", killed)[0] == 0
    (session,) = started
    assert (session["params"].packages, session["numbers"], session["parent"].completed) == ([], ["02"], frozenset())
    status, output = cli("audit", runs)
    assert status == 1 and "appended" in output.replace(str(runs), ""), output


# -- resuming runs and applying plans ------------------------------------------------------------------------------------


def assert_not_run(code: Code, *words: str, arguments: tuple[object, ...], started: list[dict[str, Any]]) -> None:
    status, output = cli("run", *arguments)
    assert status == 2 and all(word in output for word in words), output
    assert not started
    with pytest.raises(UsageError) as caught:
        running.run.main([*map(str, arguments)], standalone_mode=False)
    assert caught.value.code is code and caught.value.next


@pytest.mark.slow
def test_a_forged_run_is_not_resumed(runs: Path, attacker: Path, started: list[dict[str, Any]]) -> None:
    """Forged parameters could run a command as root on all nodes."""
    originals = shutil.copytree(runs, runs.parent / "whole")
    rewrite(runs / THIRD, inject_package)
    sign(runs / THIRD, attacker)
    assert_not_run(Code.RECORD_CHANGED, FILE, arguments=("--resume", runs / THIRD), started=started)
    strip(runs / THIRD)
    assert_not_run(Code.RECORD_CHANGED, arguments=("--resume", runs / THIRD), started=started)
    for name in ("manifest.json", *SIGNED):  # remove the seal, as if the run had been killed
        (runs / THIRD / name).unlink(missing_ok=True)
    assert_not_run(Code.RECORD_CHANGED, arguments=("--resume", runs / THIRD), started=started)
    replayed = shutil.copytree(originals / FIRST, runs / "2026-11-23T15-05-00Z")
    assert_not_run(Code.RECORD_REPLAYED, FIRST, arguments=("--resume", replayed), started=started)
    shutil.rmtree(runs.parents[1] / "clusters/.records")  # remove the local journal
    assert_not_run(Code.RECORD_NOT_VOUCHED, "killed", arguments=("--resume", runs / THIRD), started=started)
    shutil.rmtree(runs / THIRD)
    shutil.copytree(originals / THIRD, runs / THIRD)
    rewrite(runs / THIRD, inject_package)
    sign(runs / THIRD, attacker)
    assert_not_run(Code.RECORD_FOREIGN_KEY, arguments=("--resume", runs / THIRD), started=started)
    strip(runs / THIRD)
    assert_not_run(Code.RECORD_UNSIGNED, "unsigned", arguments=("--resume", runs / THIRD), started=started)


@pytest.mark.slow
def test_an_untrusted_run_is_resumed_only_with_a_parameter_file(
    runs: Path, home: Path, started: list[dict[str, Any]], tmp_path_factory: pytest.TempPathFactory
) -> None:
    copy = shutil.copytree(runs / THIRD, tmp_path_factory.mktemp("sent") / THIRD)
    strip(copy)
    assert_not_run(
        Code.RECORD_NOT_VOUCHED, "swarmbook run PARAMS --resume", arguments=("--resume", copy), started=started
    )
    file = home / "params.yaml"
    shutil.rmtree(home / "clusters")
    file.write_text("nodes: [sw1, sw2]\nswarm_managers: 1\n")
    assert cli("run", file, "--resume", copy)[0] == 0 and len(started) == 1
    rewrite(copy, lambda event: event.update(chapters=[{**event["chapters"][0], "number": "91"}]) if event["event"] == "run" else None)  # fmt: skip
    strip(copy)
    started.clear()
    assert_not_run(
        Code.RECORD_NOT_VOUCHED,
        "swarmbook destroy",
        arguments=(file, "--resume", copy),
        started=started,
    )


@pytest.fixture
def plan(home: Path) -> Path:
    (home / "plan.json").write_bytes(Plan("lab", PARAMETERS, {}, (), (), __version__).canonical())
    return home / "plan.json"


@pytest.mark.slow
def test_a_forged_plan_is_not_applied(
    cluster: Cluster, runs: Path, plan: Path, attacker: Path, home: Path, started: list[dict[str, Any]]
) -> None:
    from swarmbook.record.trust import sign_plan

    assert_not_run(
        Code.RECORD_NOT_VOUCHED, "unsigned", "--approve sha256:", arguments=("--plan", plan), started=started
    )
    sign_plan(plan, SigningKey(cluster))
    assert cli("run", "--plan", plan)[0] == 0 and started.pop()
    Plan("lab", {**PARAMETERS, "packages": ["evil"]}, {}, (), (), __version__).save(plan)
    assert_not_run(Code.RECORD_CHANGED, f"{plan}.sig", arguments=("--plan", plan), started=started)
    sign_plan(plan, SigningKey(Cluster("lab", home / "elsewhere"), str(attacker)))
    assert_not_run(Code.RECORD_FOREIGN_KEY, "SHA256:", "cluster lab", arguments=("--plan", plan), started=started)
    renamed = Plan("shop", {**PARAMETERS, "cluster": "shop"}, {}, (), (), __version__)
    renamed.save(plan)
    sign_plan(plan, SigningKey(Cluster("shop", home / "elsewhere"), str(attacker)))
    assert_not_run(Code.RECORD_NOT_VOUCHED, "SHA256:", "--approve", arguments=("--plan", plan), started=started)


def test_a_plan_in_a_run_folder_is_audited_with_the_run(runs: Path, plan: Path, started: list[dict[str, Any]]) -> None:
    shutil.copy(plan, runs / THIRD / "plan.json")
    assert_not_run(Code.RECORD_CHANGED, "plan.json", arguments=("--plan", runs / THIRD / "plan.json"), started=started)
    strip(runs / THIRD)
    assert_not_run(Code.RECORD_UNSIGNED, arguments=("--plan", runs / THIRD / "plan.json"), started=started)


def test_an_unsigned_plan_is_accepted_with_its_digest_or_a_matching_parameter_file(
    plan: Path, home: Path, started: list[dict[str, Any]]
) -> None:
    digest = Plan("lab", PARAMETERS, {}, (), (), __version__).digest
    assert cli("run", "--plan", plan, "--approve", digest)[0] == 0 and started.pop()["approve"] == digest
    (home / "params.yaml").write_text("nodes: [sw1, sw2]\nswarm_managers: 1\n")
    assert cli("run", home / "params.yaml", "--plan", plan)[0] == 0 and started.pop()


# -- verifying without swarmbook -----------------------------------------------------------------------------------------


def test_the_envelope_can_be_verified_without_swarmbook_code(runs: Path) -> None:
    """Verify DSSE v1 and in-toto Statement v1 without swarmbook's code."""
    text = (runs / THIRD / "manifest.intoto.jsonl").read_text()
    assert text.endswith("\n") and text.count("\n") == 1
    dsse = json.loads(text)
    assert dsse.keys() == {"payloadType", "payload", "signatures"}
    assert dsse["payloadType"] == "application/vnd.in-toto+json"
    payload = base64.standard_b64decode(dsse["payload"])
    kind = dsse["payloadType"].encode("utf-8")
    signed = b" ".join([b"DSSEv1", str(len(kind)).encode(), kind, str(len(payload)).encode(), payload])
    key = load_ssh_public_key((runs / THIRD / "signer.pub").read_bytes())
    assert isinstance(key, Ed25519PublicKey)
    (signature,) = dsse["signatures"]
    key.verify(base64.standard_b64decode(signature["sig"]), signed)
    pem = load_pem_public_key((runs / THIRD / "signer.pem").read_bytes())
    assert isinstance(pem, Ed25519PublicKey) and pem.public_bytes_raw() == key.public_bytes_raw()
    statement = json.loads(payload)
    assert (statement["_type"], statement["predicateType"]) == (
        "https://in-toto.io/Statement/v1",
        "https://slsa.dev/provenance/v1",
    )
    subjects = {entry["name"]: entry["digest"]["sha256"] for entry in statement["subject"]}
    assert "ledger.jsonl" in subjects and "manifest.json" in subjects
    for name, digest in subjects.items():
        checksum = subprocess.run(["sha256sum", str(runs / THIRD / name)], capture_output=True, text=True, check=True)
        assert checksum.stdout.split()[0] == digest
    definition = statement["predicate"]["buildDefinition"]
    assert definition["externalParameters"]["parameters"]["nodes"] == ["sw1", "sw2"]
    assert all("uri" in dependency or "digest" in dependency for dependency in definition["resolvedDependencies"])
    assert statement["predicate"]["runDetails"]["builder"]["id"] and definition["buildType"]
    assert definition["internalParameters"]["before"]["run"] == SECOND


def test_pre_auth_encoding_matches_the_example_in_the_dsse_specification() -> None:
    assert envelope.pre_auth_encoding("http://example.com/HelloWorld", b"hello world") == (
        b"DSSEv1 29 http://example.com/HelloWorld 11 hello world"
    )


@pytest.mark.parametrize(("kind", "passphrase"), [("ecdsa", ""), ("ed25519", "a passphrase")])
def test_a_key_that_cannot_sign_envelopes_is_reported_and_no_envelope_is_written(
    cluster: Cluster, home: Path, recorded: Recorded, kind: str, passphrase: str
) -> None:
    from swarmbook.record.signing import CannotSign

    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", passphrase, "-f", str(home / "odd")], check=True)
    signing = SigningKey(cluster, str(home / "odd"))
    with pytest.raises(CannotSign, match="passphrase" if passphrase else "ed25519"):
        signing.sign_ed25519(b"m")
    if not passphrase:
        folder = recorded(cluster, THIRD, signing=signing)
        assert not (folder / envelope.FILE).exists() and cli("audit", folder)[0] == 0
