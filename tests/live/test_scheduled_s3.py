"""Scheduled backups to a real S3 server (SeaweedFS). A repository is refused if a node could erase its backups."""

import json
import os
import re
import secrets
import subprocess
import time
from datetime import UTC, datetime
from types import SimpleNamespace

import boto3
import botocore.exceptions
import pytest

from swarmbook.base.secrets import Secret
from swarmbook.components.backup.append_only import APPEND_ONLY, protection_status
from swarmbook.components.backup.restic import Restic

from .conftest import ROOT, free_ports, until
from .receivers import outside_address, server

pytestmark = pytest.mark.long
KEYS = {name: secrets.token_hex(16) for name in ("operator", "nodes")}
SEAWEEDFS_PRINCIPAL = "arn:aws:iam::*:user/nodes"


def policy_of_the_manual(bucket):
    (policy,) = re.findall(r"```json\n(.*?)```", (ROOT / "docs" / "s3.md").read_text(), re.DOTALL)
    # SeaweedFS has no account IDs, and requires a string as the principal.
    return re.sub(r'\{"AWS": .*?\}', f'"{SEAWEEDFS_PRINCIPAL}"', policy).replace("example-backups", bucket)


def client(url, name):
    return boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id=name, aws_secret_access_key=KEYS[name])


@pytest.fixture(scope="module")
def s3(docker_engine, tmp_path_factory):
    folder = tmp_path_factory.mktemp("seaweedfs")
    # SeaweedFS requires the broad action Write for chunked uploads. The bucket policy must therefore explicitly deny
    # deleting versions and changing the versioning.
    rights = {"operator": {"actions": ["Admin"]}, "nodes": {"actions": ["Write"]}}
    identities = [
        {"name": name, "credentials": [{"accessKey": name, "secretKey": KEYS[name]}], **rights[name]} for name in KEYS
    ]
    (folder / "s3.json").write_text(json.dumps({"identities": identities}))
    (folder / "login").write_text(f"nodes:{KEYS['nodes']}\n")
    names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    ports = dict(zip(names, free_ports(len(names))))
    with outside_address(docker_engine) as address:
        command = [
            "weed", "server", f"-dir={folder}", f"-ip={address}", "-s3", f"-s3.config={folder / 's3.json'}",
            "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=50", "-s3.port.iceberg=0",
            *(f"-{name}={port}" for name, port in ports.items()),
        ]  # fmt: skip
        with server(command, address, ports["s3.port"], folder / "log"):
            url = f"http://{address}:{ports['s3.port']}"
            operator = client(url, "operator")
            for bucket in ("versioned", "plain"):
                operator.create_bucket(Bucket=bucket)
                operator.put_bucket_policy(Bucket=bucket, Policy=policy_of_the_manual(bucket))
            operator.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
            yield SimpleNamespace(url=url, folder=folder)


@pytest.mark.parametrize(
    ("bucket", "name", "result"),
    [
        ("versioned", "nodes", APPEND_ONLY),
        ("plain", "nodes", "not versioned"),
        ("versioned", "operator", "not forbidden"),
    ],
)
def test_only_a_restricted_login_to_a_versioned_bucket_counts_as_append_only(s3, bucket, name, result):
    assert result in protection_status(f"s3:{s3.url}/{bucket}/lab", f"{name}:{KEYS[name]}", 60)


@pytest.mark.parametrize(("options", "result"), [(["--append-only"], APPEND_ONLY), ([], "not forbidden")])
def test_only_an_append_only_rest_server_counts_as_append_only(tmp_path, options, result):
    (port,) = free_ports(1)
    with server(
        ["rclone", "serve", "restic", *options, f"--addr=127.0.0.1:{port}", tmp_path],
        "127.0.0.1",
        port,
        tmp_path / "log",
    ):
        assert result in protection_status(f"rest:http://127.0.0.1:{port}/lab/", "nodes:unused", 60)


def test_backups_survive_a_node_that_deletes_everything(s3, make_lab, tmp_path):
    """Runs on MariaDB 10.11, whose image has older versions of restic and curl."""
    lab = make_lab(
        ["s1"], swarm_managers=1, mariadb_version="10.11",
        mariadb_binlog_days=1, with_backups=True, archive_seconds=10, wait_timeout=120,
        backup_repository=f"s3:{s3.url}/versioned/lab", backup_node_login=f"file:{s3.folder / 'login'}",
    )  # fmt: skip
    env = {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": KEYS["operator"]}
    lab.book("run", env=env).expect(0)
    lab.book("backup", "--maintain", "--verify", env=env).expect(0)
    lab.book(
        "run",
        "--only",
        "11",
        "-p",
        "wait_timeout=20",
        "-p",
        "backup_node_login=env:WRONG",
        env={**env, "WRONG": "nodes:Vo4ieghu8eeNgei"},
    ).refused(3, "refused the login", "signature")
    lab.machine("s1").sh("docker stack rm galera_backup")
    until(lambda: not lab.machine("s1").sh("docker ps -q --filter name=galera_backup"))
    time.sleep(1.1)  # S3 records the time of an object version in whole seconds
    before = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    time.sleep(1.1)
    stolen = client(s3.url, "nodes")
    for version in client(s3.url, "operator").list_object_versions(Bucket="versioned")["Versions"]:
        stolen.delete_object(Bucket="versioned", Key=version["Key"])
        with pytest.raises(botocore.exceptions.ClientError, match="AccessDenied"):
            stolen.delete_object(Bucket="versioned", Key=version["Key"], VersionId=version["VersionId"])
    remote = {
        "RCLONE_S3_ENDPOINT": s3.url,
        "RCLONE_S3_ENV_AUTH": "true",
        "RCLONE_S3_PROVIDER": "Other",
        "PATH": os.environ["PATH"],
    }
    subprocess.run(
        ["rclone", "copy", "--s3-version-at", before, ":s3:versioned/lab", tmp_path], env={**remote, **env}, check=True
    )
    recovered = Restic(str(tmp_path), Secret("password", lab.secret("backup-password")), 120)
    assert recovered.contents().snapshots[0].complete and recovered.contents().segments and not recovered.check()
