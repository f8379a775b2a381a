"""Install a member's certificates at startup, or at runtime with ``galera-certificates reload``."""

from __future__ import annotations

import grp
import os
import ssl
import subprocess
import sys
from pathlib import Path

from swarmbook.agent.paths import ROOT, RUN
from swarmbook.agent.processes import StartFailed, log
from swarmbook.agent.settings import write_private

#: A certificate that expires within this many seconds counts as expired, so that it cannot expire during a run.
EXPIRING_S = 3600
_SECRETS = Path("/run/secrets")
#: Phase 03 puts new certificates here if the service's secrets have expired, so that the member can restart.
_RENEWED_FOLDER = ROOT / "renewed"
#: The file names of the CA, the certificate and the key, by the certificate's purpose.
_FILES_BY_PURPOSE = {
    "replication": ("ca.pem", "cert.pem", "key.pem"),
    "database": ("client_ca.pem", "server_cert.pem", "server_key.pem"),
}
#: Only a standby has these files, which it uses to connect to its source cluster.
_STANDBY_FILES = ("source_ca.pem", "source_cert.pem", "source_key.pem")


def _openssl(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    command = ["openssl", *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def install() -> Path:
    """Copy the certificates and keys to a tmpfs where the server can read them, and return that folder.

    Raises:
        StartFailed: A file is missing or invalid. Without this check, the only symptom would be a failed handshake in
            another member's log.
    """
    in_memory = f" {RUN} tmpfs " in Path("/proc/mounts").read_text("utf-8")
    folder = RUN / "tls" if in_memory else Path("/dev/shm/galera-tls")  # noqa: S108 - private to the container
    folder.mkdir(0o750, exist_ok=True)
    os.chown(folder, 0, grp.getgrnam("mysql").gr_gid)
    metrics = ""
    for purpose, (ca, certificate, key) in _FILES_BY_PURPOSE.items():
        if missing := [name for name in (ca, certificate, key) if not (_SECRETS / name).exists()]:
            raise StartFailed(f"the secret {missing[0]} is missing")
        if not _openssl("x509", "-in", _SECRETS / certificate, "-noout", "-checkend", str(EXPIRING_S)).returncode:
            for name in (certificate, key):
                (_RENEWED_FOLDER / name).unlink(missing_ok=True)
        source = (
            _RENEWED_FOLDER
            if (_RENEWED_FOLDER / certificate).exists() and (_RENEWED_FOLDER / key).exists()
            else _SECRETS
        )
        for path in (_SECRETS / ca, source / certificate, source / key):
            write_private(folder / path.name, path.read_text("utf-8"))
        expiry = _check_certificate(folder / ca, folder / certificate, folder / key)
        metrics += f'swarmbook_certificate_end_seconds{{purpose="{purpose}"}} {expiry}\n'
    for name in _STANDBY_FILES:
        if (_SECRETS / name).exists():
            write_private(folder / name, (_SECRETS / name).read_text("utf-8"))
    for path in (RUN, ROOT):  # the agent reads the copy in RUN, and phase 03 reads the copy in ROOT
        write_private(path / "certificates", metrics)
    return folder


def _check_certificate(ca: Path, certificate: Path, key: Path) -> int:
    """Check a certificate and its key, and return when the certificate expires."""
    verified = _openssl("verify", "-CAfile", ca, "-untrusted", certificate, certificate)
    if "has expired" in verified.stdout:
        raise StartFailed(f"{certificate.name} has expired. To renew it, run: swarmbook run PARAMS")
    if verified.returncode:
        raise StartFailed(f"{certificate.name} does not verify against {ca.name}: {verified.stdout.splitlines()[-1]}")
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key)
    except ssl.SSLError:
        raise StartFailed(f"{key.name} is not the key of {certificate.name}") from None
    expiry = _openssl("x509", "-in", certificate, "-noout", "-enddate").stdout
    return ssl.cert_time_to_seconds(expiry.strip().partition("=")[2])


def main() -> None:
    """Install the certificates and print their folder. With ``reload``, the running server loads them."""
    try:
        folder = install()
    except StartFailed as error:
        log(f"ERROR: {error}")
        sys.exit(1)
    if sys.argv[1:] == ["reload"]:
        client = ["mariadb", "--user=root", "-e"]
        subprocess.run([*client, "FLUSH SSL"], check=True)
        since_11_4 = [*client, "SET GLOBAL wsrep_provider_socket_ssl_reload = ON"]
        if subprocess.run(since_11_4, stderr=subprocess.DEVNULL, check=False).returncode:
            subprocess.run([*client, "SET GLOBAL wsrep_provider_options = 'socket.ssl_reload=1'"], check=True)
    sys.stdout.write(f"{folder}\n")
