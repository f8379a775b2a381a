"""Runs that overlap, or that come from several computers, form one history."""

import shutil

import pytest

from swarmbook.base.codes import Code
from swarmbook.record import signing
from swarmbook.record.audit_all import audit_all
from swarmbook.record.chain import links_of, read_header
from swarmbook.record.past_runs import ALTERED, MISSING, NOT_STORED, VERIFIED, read_past_runs
from swarmbook.record.sharing import RunningMark
from swarmbook.record.signing import SigningKey
from swarmbook.record.store import copy_runs

pytestmark = pytest.mark.needs("ssh-keygen")
FIRST, SECOND, THIRD = (f"2026-11-23T15-0{minute}-00Z" for minute in range(3))


def test_a_running_run_is_linked_and_uploaded_only_after_it_ends(cluster, recorded, home):
    first = recorded(cluster, FIRST, signing=SigningKey(cluster))
    running = RunningMark(first)
    recorded(cluster, SECOND, signing=SigningKey(cluster))
    copy_runs(first.parent, f"file://{home}/store", 60)
    stored = audit_all(home / "store/lab", home, cluster="lab", in_store=True)
    assert [(report.run, report.exit_code) for report in stored.reports] == [(SECOND, 0)]

    running.release()
    third = recorded(cluster, THIRD, signing=SigningKey(cluster))
    assert [link["run"] for link in links_of(read_header(third))] == [SECOND, FIRST]
    assert audit_all(first.parent, home).exit_code == 0


@pytest.mark.parametrize(("removed", "integrity"), [(FIRST, MISSING), (SECOND, NOT_STORED)])
def test_a_local_copy_does_not_hide_a_removal_from_the_store(cluster, recorded, home, removed, integrity):
    store = f"file://{home}/store"
    for name in (FIRST, SECOND):
        recorded(cluster, name, signing=SigningKey(cluster), parameters={"runs_store": store})
    copy_runs(home / "runs/lab", store, 60)
    unfinished_upload = shutil.copytree(home / "store/lab" / FIRST, home / "store/lab" / THIRD)
    (unfinished_upload / "ledger.jsonl").unlink()
    assert [entry.integrity for entry in read_past_runs(home, store=store)] == [VERIFIED] * 2
    shutil.rmtree(home / "store/lab" / removed)
    assert {entry.folder.name: entry.integrity for entry in read_past_runs(home, store=store)}[removed] == integrity


def test_history_checks_each_signature_of_a_key_that_it_has_already_accepted(cluster, recorded, home):
    runs = [recorded(cluster, f"2026-11-23T15-{minute}-00Z", signing=SigningKey(cluster)) for minute in range(10, 22)]
    for run in runs[1::2]:
        shutil.copy(runs[0] / "manifest.json.sig", run)
    assert [entry.integrity for entry in read_past_runs(home)] == [VERIFIED, ALTERED] * 6


def test_history_looks_up_a_key_with_a_validity_period_for_each_run(cluster, recorded, home, monkeypatch):
    for minute in range(10, 22):
        recorded(cluster, f"2026-11-23T15-{minute}-00Z", signing=SigningKey(cluster))
    allowed = cluster.folder / "allowed_signers"
    allowed.write_text(allowed.read_text().replace("namespaces=", 'VALID-BEFORE="22000101",namespaces='))
    lookups = []
    monkeypatch.setattr(
        signing,
        "_ssh_keygen",
        lambda *words, run=signing._ssh_keygen, **options: lookups.append(words[1]) or run(*words, **options),
    )
    assert [entry.integrity for entry in read_past_runs(home, signers=str(allowed))] == [VERIFIED] * 12
    assert lookups.count("verify") == 12


@pytest.mark.parametrize(("lost_after", "exit_code"), [(FIRST, 0), (SECOND, 1)])
def test_a_run_without_a_manifest_counts_as_killed_only_if_the_next_run_saw_that(
    cluster, recorded, home, lost_after, exit_code
):
    for name in (FIRST, SECOND):
        recorded(cluster, name, signing=SigningKey(cluster))
        if name == lost_after:
            for file in (home / "runs/lab" / FIRST).glob("manifest.*"):
                file.unlink()
    assert audit_all(home / "runs/lab", home).exit_code == exit_code


def test_the_removal_of_a_run_that_only_a_killed_run_links_to_is_found(cluster, recorded, home):
    first = recorded(cluster, FIRST, signing=SigningKey(cluster))
    second = recorded(cluster, SECOND, signing=SigningKey(cluster))
    for file in second.glob("manifest.*"):
        file.unlink()
    shutil.rmtree(first)
    recorded(cluster, THIRD, signing=SigningKey(cluster))
    copy = shutil.copytree(home / "runs/lab", home / "copy/lab")
    findings = audit_all(copy, home, cluster="lab").findings
    assert [code for _, code in findings] == [Code.RUN_BEFORE_MISSING]
