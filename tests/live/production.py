"""A lab with scheduled backups and alerts, and the servers outside it."""

import contextlib
import os
import secrets
import subprocess
import time
from types import SimpleNamespace

from swarmbook.base.secrets import Secret
from swarmbook.components.backup.restic import Restic
from swarmbook.model.pitr import coverage_of

from .conftest import free_ports, until
from .receivers import mail_server, outside_address, server, webhook_server

WRITER = 3307
PASSWORD = secrets.token_hex(12)


@contextlib.contextmanager
def outside_servers(docker_engine, folder):
    (folder / "login").write_text(f"nodes:{PASSWORD}\n")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "colleague"], check=True)
    with contextlib.ExitStack() as stack:
        address, (port,) = stack.enter_context(outside_address(docker_engine)), free_ports(1)
        command = [
            "rclone",
            "serve",
            "restic",
            "--append-only",
            "--cache-objects=false",
            f"--addr={address}:{port}",
            folder,
        ]
        env = {**os.environ, "RCLONE_USER": "nodes", "RCLONE_PASS": PASSWORD}
        rest_server = stack.enter_context(server(command, address, port, folder / "log", env))
        mail, hooks = stack.enter_context(mail_server(address)), stack.enter_context(webhook_server(address))
        url = f"rest:http://{address}:{port}/repository/"
        yield SimpleNamespace(folder=folder, url=url, repository=rest_server, mail=mail, hooks=hooks)


def parameters(outside):
    return {
        "lab_disk_gb": 8,
        "with_endpoint": True,
        "endpoint_writer_port": WRITER,
        "mariadb_binlog_days": 1,
        "with_backups": True,
        "archive_seconds": 10,
        "backup_repository": str(outside.folder / "repository"),
        "backup_node_repository": outside.url,
        "backup_node_login": f"file:{outside.folder / 'login'}",
        "with_watch": True,
        "watch_interval": 5,
        "watch_alert_for": 5,
        "alert_email": ["ops@example.com"],
        "alert_smtp": outside.mail.at,
        "alert_smtp_tls": False,
        "alert_webhook": f"http://{outside.hooks.at}/page",
        "alert_heartbeat": f"http://{outside.hooks.at}/heartbeat",
    }


def repository(lab):
    return Restic(lab.params["backup_repository"], Secret("password", lab.secret("backup-password")), 120)


def archived(lab):
    """Wait for an archive segment that covers everything committed so far."""
    now = time.time() + 1

    def archive_covers():
        found = repository(lab).contents()
        coverage = coverage_of(found.snapshots, found.segments, f"{lab.name}/galera")[-1]
        return not coverage.gap and next(
            (one for one in coverage.segments if one.until and one.until.timestamp() > now), None
        )

    return until(archive_covers, pause=3, why="no scheduler archives the binary logs")
