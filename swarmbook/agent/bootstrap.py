"""Create a new database with its system tables, accounts and init scripts, and copy it to the other members."""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import time
from pathlib import Path

from swarmbook.agent import datadir, time_zones
from swarmbook.agent.datadir import INITIAL_MEMBERS_FILE
from swarmbook.agent.paths import CONFIG, DATA, ROOT, RUN, RUNNING_SCRIPT_FILE, SCRIPT_ERRORS, SOCKET, VISIBLE_IN_DNS
from swarmbook.agent.processes import AS_MYSQL, Processes, StartFailed, log, show_errors
from swarmbook.agent.settings import Settings

_MARKER = ROOT / "bootstrap"
_USED_MARKER = ROOT / "bootstrap.used"
_DONE_MARKER = ROOT / "bootstrapped"
_INIT_SCRIPTS_FOLDER = ROOT / "init.d"
_DECOMPRESSORS = {".gz": "gzip", ".xz": "xz", ".zst": "zstd", ".bz2": "bzip2"}
#: The port on which the new datadir is served. It is Galera's SST port, which is still free during the bootstrap.
_PORT = 4444


def is_requested(settings: Settings) -> bool:
    """Tell whether phase 07 has asked this member to create the database.

    Raises:
        StartFailed: Bootstrapping would be unsafe, or an earlier attempt was interrupted.
    """
    if not _MARKER.exists():
        if _USED_MARKER.exists() and not _DONE_MARKER.exists():
            raise StartFailed(
                "an earlier bootstrap did not finish. Run notebook 07 again: it moves the incomplete datadir aside and starts over"
            )
        return False
    if _DONE_MARKER.exists():
        raise StartFailed(f"{_MARKER} exists, but this member has already bootstrapped a cluster. Remove that file")
    if datadir.has_data():
        raise StartFailed(f"{_MARKER} exists, but {DATA} is not empty. Remove that file, or move the data away")
    if not settings.bootstrap_token or _MARKER.read_text("utf-8").strip() != settings.bootstrap_token:
        raise StartFailed(
            f"{_MARKER} belongs to another deployment, so no cluster is bootstrapped. Run notebook 07 to remove it"
        )
    return True


def create(settings: Settings, processes: Processes) -> None:
    """Create the database. The server keeps running, unless other members are waiting for a copy.

    Raises:
        StartFailed: A program or an init script failed.
    """
    # Consume the marker first, so that a restart cannot bootstrap a second cluster.
    _MARKER.replace(_USED_MARKER)
    datadir.sync(ROOT)
    log(f"bootstrapping the cluster {settings.cluster}")
    share_copy = INITIAL_MEMBERS_FILE.exists()
    # If the server will be stopped again to copy its datadir, use a different socket. The agent then cannot see this
    # temporary server, and does not report it as primary.
    path = SOCKET.with_name("founding.sock") if share_copy else SOCKET
    client = ["mariadb", "--user=root", f"--socket={path}", "--batch", "--skip-column-names"]
    environment = settings.configure(settings.peers, socket=path)
    # Skip the hundreds of disk syncs that would take most of the bootstrap's time, and sync once at the end.
    install = [
        "mariadb-install-db", f"--defaults-file={CONFIG}", "--user=mysql", f"--datadir={DATA}", "--skip-test-db", "--skip-name-resolve",
        "--force", "--debug-no-sync", "--auth-root-authentication-method=socket", "--wsrep-on=OFF", "--skip-log-bin",
        "--default-time-zone=SYSTEM", f"--extra-file={time_zones.SCRIPT}",
    ]  # fmt: skip
    if processes.run(install, RUN / "install.log"):
        show_errors(RUN / "install.log")
        raise StartFailed("mariadb-install-db failed")
    processes.start_server("--wsrep-new-cluster", environment=environment)
    if share_copy:
        VISIBLE_IN_DNS.touch()
    deadline = time.monotonic() + settings.timeout_s
    state = [*client, "-e", "SHOW GLOBAL STATUS LIKE 'wsrep_local_state_comment'"]
    while not (path.exists() and b"Synced" in subprocess.run(state, capture_output=True, check=False).stdout):
        if time.monotonic() > deadline:
            raise StartFailed(f"the server is not Synced after {settings.timeout_s} s")
        processes.sleep(0.05)
    if subprocess.run(
        client, input=_application_account_sql(settings.database, settings.user), text=True, check=False
    ).returncode:
        raise StartFailed("the accounts could not be created; see above")
    for name in datadir.read(_INIT_SCRIPTS_FOLDER / ".run").splitlines():
        _run_script(processes, name, [*client, *([f"--database={settings.database}"] if settings.database else [])])
    # Delete the init scripts, which can be as large and as confidential as the data.
    datadir.remove(_INIT_SCRIPTS_FOLDER)
    if share_copy and processes.stop_server():
        raise StartFailed("the server did not stop cleanly; see above")
    datadir.record_series()
    subprocess.run(["sync", "--file-system", DATA], check=True)
    uuid = datadir.saved_state().uuid
    datadir.write(_DONE_MARKER, f"{uuid} {time.strftime('%FT%TZ', time.gmtime())}\n")
    log(f"created the cluster {settings.cluster}: {uuid}")


def _application_account_sql(database: str, user: str) -> str:
    """Return the SQL for the application's database and user, which is locked until phase 07 sets its password."""
    statements = [
        "DROP DATABASE IF EXISTS test",
        # The server refuses a direct change to a grant table unless it is local. The other members copy this datadir.
        "SET wsrep_on = OFF, sql_log_bin = OFF",
        "DELETE FROM mysql.global_priv WHERE User = ''",
        "SET wsrep_on = ON, sql_log_bin = ON",
        "FLUSH PRIVILEGES",
    ]
    if database:
        statements.append(f"CREATE DATABASE IF NOT EXISTS `{database}`")
    if user:
        login = "IDENTIFIED VIA mysql_native_password USING 'invalid' REQUIRE SSL ACCOUNT LOCK"
        statements.append(f"CREATE USER '{user}'@'%' {login}")
    if database and user:
        pattern = database.replace("_", r"\_")  # escape `_`, which GRANT treats as a wildcard
        statements.append(f"GRANT ALL PRIVILEGES ON `{pattern}`.* TO '{user}'@'%'")
    return "".join(f"{statement};\n" for statement in statements)


def _run_script(processes: Processes, name: str, client: list[str]) -> None:
    log(f"running {name}")
    path = _INIT_SCRIPTS_FOLDER / name
    output = RUN / "script.log"
    suffix = path.suffix.lower()
    with path.open("rb") as script, output.open("wb") as file:
        options = {"cwd": _INIT_SCRIPTS_FOLDER, "stdout": file, "stderr": file}
        if suffix == ".sh":
            reader = last = processes.start(["bash", "--", name], **options)
        elif suffix in _DECOMPRESSORS:
            reader = processes.start(
                [_DECOMPRESSORS[suffix], "-qdc"], stdin=script, stdout=subprocess.PIPE, stderr=file
            )
            assert reader.stdout is not None
            with reader.stdout:
                last = processes.start(client, stdin=reader.stdout, **options)
        else:
            reader = last = processes.start(client, stdin=script, **options)
    RUNNING_SCRIPT_FILE.write_text(f"{reader.pid} {path.stat().st_size} {name}\n", "utf-8")
    code = processes.wait(last) or processes.wait(reader)
    RUNNING_SCRIPT_FILE.unlink()
    if code:
        errors = os.open(ROOT / SCRIPT_ERRORS, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        show_errors(output, f"{name}: ", errors)
        os.close(errors)
        raise StartFailed(
            f"init.d/{name} ended with exit code {code}; its last lines are in {SCRIPT_ERRORS}. Fix the script and run notebook 07 again, "
            "which moves the incomplete datadir aside"
        )


def _socat_tls_options(settings: Settings) -> str:
    return f"cafile={settings.tls}/ca.pem,cert={settings.tls}/cert.pem,key={settings.tls}/key.pem"


def serve_datadir(settings: Settings, processes: Processes) -> subprocess.Popen[bytes] | None:
    """Serve the new datadir to the other members, so that none needs a state transfer. Return the serving process."""
    archive = ROOT / "tmp" / "copy.tar"
    output = RUN / "copy.log"
    files = [
        each
        for each in sorted(os.listdir(DATA))
        if not each.endswith(("galera.cache", "gvwstate.dat", "_upgrade_info"))
    ]
    # Nearly all of the datadir's 145 MB are zeros. cp makes the files sparse, and tar skips the holes.
    copy = ROOT / "tmp" / "copy"
    datadir.remove(copy)
    datadir.make_folder(copy)
    if processes.run([*AS_MYSQL, "cp", "-r", "--sparse=always", *files, copy], output, cwd=DATA) or processes.run(
        [*AS_MYSQL, "tar", "-C", copy, "--sparse", "--zstd", "-cf", archive, "."], output
    ):
        show_errors(output)
        log("the data could not be copied; the other members will request a state transfer")
        return None
    listen = f"OPENSSL-LISTEN:{_PORT},bind={settings.address},reuseaddr,fork,{_socat_tls_options(settings)}"
    return processes.start([*AS_MYSQL, "socat", "-U", listen, f"OPEN:{archive},rdonly"], stderr=subprocess.DEVNULL)


def fetch_datadir(settings: Settings, processes: Processes, first_member: str) -> bool:
    """Fetch the new datadir, or return False if it is not served yet. Both sides must present a member certificate."""
    try:
        # Test the port first, which is much cheaper than a failed attempt with socat.
        socket.create_connection((first_member, _PORT), timeout=1).close()
    except OSError:
        return False
    copy = ROOT / "copy"
    datadir.remove(copy)
    datadir.make_datadir(copy)
    source = f"OPENSSL:{first_member}:{_PORT},{_socat_tls_options(settings)},{settings.connect_limit}"
    receive = [*AS_MYSQL, "socat", "-T", "10", "-u", source, "STDOUT"]
    socat = processes.start(receive, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert socat.stdout is not None
    with socat.stdout:
        failed = processes.run(
            [*AS_MYSQL, "tar", "-C", copy, "--zstd", "-xf", "-"], RUN / "copy.log", stdin=socat.stdout
        )
    if processes.wait(socat) or failed:
        return False
    # Allocate the holes in the sparse files, so that a disk that is too small is noticed now.
    for file in (*copy.glob("ib_logfile0"), *copy.glob("ibdata1"), *copy.glob("undo???")):
        _allocate(file)
    subprocess.run(["sync", "--file-system", copy], check=True)
    # The rename fails if the datadir contains lost+found. The member then gets its data by SST instead.
    with contextlib.suppress(OSError):
        copy.replace(DATA)
        log(f"copied the data of {first_member}, which has just created the cluster")
    return True


def _allocate(file: Path) -> None:
    subprocess.run([*AS_MYSQL, "fallocate", "--posix", "--length", str(file.lstat().st_size), file], check=True)
