"""Copying runs to a folder or to S3. Existing runs are never overwritten."""

import json
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import boto3
import pytest
from botocore.exceptions import ClientError
from click.testing import CliRunner
from moto.server import ThreadedMotoServer

from swarmbook.cli import main
from swarmbook.record.store import copy_runs

KEPT = Path(__file__).parents[1] / "kept" / "run-format-1"
FIRST, SECOND = "2026-12-18T10-00-00Z", "2026-12-19T10-00-00Z"


@pytest.fixture
def runs(home: Path) -> Path:
    for name in (FIRST, SECOND):
        shutil.copytree(KEPT, home / "runs" / "lab" / name)
    return home / "runs" / "lab"


@pytest.fixture(scope="module")
def s3() -> Iterator[str]:
    server = ThreadedMotoServer(port=0)
    server.start()
    host, port = server.get_host_and_port()
    yield f"http://{host}:{port}"
    server.stop()


@pytest.fixture
def bucket(s3: str, monkeypatch: pytest.MonkeyPatch) -> str:
    """Create a bucket with a one-day object lock."""
    for name, value in {"AWS_ENDPOINT_URL": s3, "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_DEFAULT_REGION": "us-east-1"}.items():  # fmt: skip
        monkeypatch.setenv(name, value)
    client, name = boto3.client("s3"), f"runs-{time.monotonic_ns()}"
    client.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    client.put_object_lock_configuration(
        Bucket=name, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    return name


def counts(result: tuple[bool, str], address: str) -> list[int]:
    """Assert that the copy succeeded, and return the counts in its message: runs copied and runs stored."""
    ok, message = result
    assert ok and address in message, message
    return [int(number) for number in re.findall(r"\d+", message.replace(address, ""))]


def test_runs_are_copied_to_a_folder_once(runs: Path, tmp_path: Path) -> None:
    address = f"file://{tmp_path}/mnt/runs"
    assert counts(copy_runs(runs, address, 60), address) == [2, 2]
    store = tmp_path / "mnt" / "runs" / "lab"
    assert sorted(path.name for path in store.iterdir()) == [FIRST, SECOND, "index.html"]
    assert (store / FIRST / "ledger.jsonl").read_bytes() == (KEPT / "ledger.jsonl").read_bytes()
    (runs / FIRST / "ledger.jsonl").write_text("another one\n")
    third = "2026-12-20T10-00-00Z"
    shutil.copytree(KEPT, runs / third)
    assert counts(copy_runs(runs, address, 60), address) == [1, 3]
    assert (store / FIRST / "ledger.jsonl").read_bytes() == (KEPT / "ledger.jsonl").read_bytes()
    assert third in (store / "index.html").read_text()


@pytest.mark.slow
def test_runs_are_copied_to_and_read_from_an_s3_bucket_with_object_lock(runs: Path, bucket: str) -> None:
    address = f"s3://{bucket}/audit"
    assert counts(copy_runs(runs, address, 60), address) == [2, 2]
    client = boto3.client("s3")
    key = f"audit/lab/{FIRST}/ledger.jsonl"
    version = client.list_object_versions(Bucket=bucket, Prefix=key)["Versions"][0]["VersionId"]
    with pytest.raises(ClientError, match="AccessDenied"):
        client.delete_object(Bucket=bucket, Key=key, VersionId=version)

    def cli(*arguments: str) -> tuple[int, str]:
        done = CliRunner().invoke(main, arguments)
        return done.exit_code, done.output

    local, remote = (cli("audit", place, "--json") for place in (str(runs / FIRST), f"{address}/lab/{FIRST}"))
    assert local[0] == remote[0] and json.loads(local[1])["finding"] == json.loads(remote[1])["finding"]
    assert cli("diff", f"{address}/lab/{FIRST}", str(runs / SECOND))[0] == 0
    assert cli("report", f"{address}/lab/{SECOND}")[0] == 2, "the report of a remote run needs --out"
    assert cli("report", f"{address}/lab/{SECOND}", "--out", str(runs / "one.html"))[0] == 0
    assert "<html" in (runs / "one.html").read_text()
    code, output = cli("audit", f"{address}/lab/2020-01-01T00-00-00Z")
    assert code == 2 and "FileNotFoundError" in output


@pytest.mark.long
def test_plain_papermill_reads_and_writes_s3(bucket: str, home: Path, root: Path) -> None:
    client = boto3.client("s3")
    client.upload_file(str(root / "notebooks" / "00_start_here.ipynb"), bucket, "book/00.ipynb")
    command = [sys.executable, "-m", "papermill", f"s3://{bucket}/book/00.ipynb", f"s3://{bucket}/out/00.ipynb"]
    done = subprocess.run(command, cwd=home, capture_output=True, text=True)
    assert done.returncode == 1 and "local Docker Engine" in done.stderr, (
        "notebook 00 should report that unit tests have no engine"
    )
    executed = json.loads(client.get_object(Bucket=bucket, Key="out/00.ipynb")["Body"].read())
    assert executed["metadata"]["papermill"]["output_path"] == f"s3://{bucket}/out/00.ipynb"
    assert any(cell.get("outputs") for cell in executed["cells"])


def test_an_object_name_that_escapes_the_run_folder_is_refused(
    bucket: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    run = f"audit/lab/{FIRST}"
    for name in ("ledger.jsonl", "../../../escaped"):
        boto3.client("s3").put_object(Bucket=bucket, Key=f"{run}/{name}", Body=b"x")
    done = CliRunner().invoke(main, ["audit", f"s3://{bucket}/{run}"])
    assert done.exit_code == 2 and "outside" in done.output
    assert list(tmp_path.iterdir()) == []


def test_an_unavailable_store_does_not_block_the_run(runs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "gcsfs" in copy_runs(runs, "gs://bucket/runs", 60)[1]
    ok, message = copy_runs(runs, "nothing://bucket/runs", 60)
    assert not ok and "nothing://bucket/runs" in message
    monkeypatch.setattr("swarmbook.record.store._copy_new_runs", lambda *_: time.sleep(60))
    ok, message = copy_runs(runs, "s3://bucket/runs", 0.1)
    assert not ok and "s3://bucket/runs" in message and "0.1 s" in message
