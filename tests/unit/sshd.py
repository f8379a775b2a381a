"""A real sshd on the loopback interface, for SSH tests."""

import contextlib
import os
import pwd
import shutil
import socket
import subprocess
import time
from pathlib import Path

import pytest

from swarmbook.docker.capabilities import missing_capabilities
from swarmbook.ssh.keys import generate_key
from tests.skips import require_linux, require_programs

SSHD = shutil.which("sshd", path=os.environ.get("PATH", "") + ":/usr/sbin:/usr/local/sbin")


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def host_key(folder: Path) -> str:
    generate_key(folder / "host_key", "host")
    return " ".join((folder / "host_key.pub").read_text().split()[:2])


def _require_login() -> None:
    """Skip the current test if sshd could not run commands as this user."""
    try:
        account = pwd.getpwuid(os.getuid())
    except KeyError:
        pytest.skip("this user ID has no account; run the SSH tests as a regular user")
    if Path(account.pw_shell).name in ("nologin", "false") or not os.path.isdir(account.pw_dir):
        pytest.skip("this account has no login shell or no home directory; run the SSH tests as a regular user")
    if os.geteuid() == 0 and missing_capabilities("SYS_CHROOT", "SETUID", "SETGID"):
        pytest.skip("sshd needs the capabilities SYS_CHROOT, SETUID and SETGID as root; run as a regular user")


class Server:
    """An sshd on a free port that accepts one key. It needs no root, because the current user logs in."""

    def __init__(self, folder: Path, **more: object) -> None:
        require_linux()  # the server stands in for a node
        require_programs("sshd", "ssh")
        _require_login()
        if os.geteuid() == 0:
            # As root, sshd requires this directory, which its service normally creates. It is not removed, because
            # another sshd may be using it.
            Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)
        self.folder, self.key, self.more = folder, host_key(folder), more
        self.authorized = folder / "authorized_keys"
        self.authorized.touch()
        self.process: subprocess.Popen[bytes] | None = None
        # Another process may take the free port before sshd binds it.
        if not any(self._try_start(free_port()) for _ in range(5)):
            pytest.fail(f"sshd does not start: {(self.folder / 'log').read_text().strip()[-500:]}", pytrace=False)

    def _try_start(self, port: int) -> bool:
        assert SSHD
        self.port = port
        settings = {
            "Port": port, "ListenAddress": "127.0.0.1", "HostKey": self.folder / "host_key", "AuthorizedKeysFile": self.authorized, "PidFile": "none",
            "UsePAM": "no", "StrictModes": "no", "PermitRootLogin": "prohibit-password", "PasswordAuthentication": "no", "Subsystem": "sftp internal-sftp",
            "MaxStartups": 100, **self.more,
        }  # fmt: skip
        # Keep the user's shell profile out of the tests. A tool such as pyenv would start with every command.
        settings["SetEnv"] = f"HOME={self.folder}"
        if os.geteuid() != 0:
            # Host uses sudo for users other than root. This stub runs the command as the same user.
            sudo = self.folder / "bin" / "sudo"
            sudo.parent.mkdir(exist_ok=True)
            sudo.write_text('#!/bin/sh\n[ "$1" = -n ] && shift\nexec "$@"\n')
            sudo.chmod(0o755)
            settings["SetEnv"] += f" PATH={sudo.parent}:{os.defpath}"
        config = self.folder / "sshd_config"
        config.write_text("".join(f"{name} {value}\n" for name, value in settings.items()))
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen([SSHD, "-D", "-e", "-f", str(config)], stdin=subprocess.DEVNULL, stderr=log)
        limit = time.monotonic() + 60
        while self.process.poll() is None and time.monotonic() < limit:
            with contextlib.closing(socket.socket()) as probe:
                if probe.connect_ex(("127.0.0.1", port)) == 0 and self.process.poll() is None:
                    return True
            time.sleep(0.02)
        self.stop()
        return False

    def stop(self) -> None:
        if self.process is not None:
            self.process.terminate()
            self.process.wait(60)
