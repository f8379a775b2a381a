"""Explain a refused login: by sshd, PAM, the login shell, a forced command or sudo."""

from __future__ import annotations

import re
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostKeyMismatch, HostUnreachable, LoginRefused, SwarmbookError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.text import typed
from swarmbook.model.node import Endpoint, known_name
from swarmbook.ssh.channel import Output
from swarmbook.ssh.identities import KeySequence

_MOST = 300
#: paramiko's words for a server that closed the connection before it said who it is.
NO_GREETING = "Error reading SSH protocol banner"
#: Words of PAM, of sshd, of the shadow suite and of cloud images. They only choose the advice; what was said is quoted
#: all the same.
_STARTING = re.compile(r"pam_nologin|system is booting up|system is going down", re.IGNORECASE)
_EXPIRED_PASSWORD = re.compile(r"password .{0,20}expired|password change required|change your password", re.IGNORECASE)
_EXPIRED_ACCOUNT = re.compile(r"account .{0,20}expired", re.IGNORECASE)
_ANOTHER_USER = re.compile(r"log ?in as the user [\"'`]?(?P<user>[A-Za-z_][A-Za-z0-9_.-]{0,31})", re.IGNORECASE)
_NO_SHELL = re.compile(r"account is currently not available|nologin", re.IGNORECASE)


def _words(*texts: str) -> str:
    return mask("\n".join(text.strip() for text in texts if text.strip()))[:_MOST]


def not_yet(banner: str) -> bool:
    """Tell whether a login is refused only for now: the machine starts, or goes down."""
    return bool(_STARTING.search(banner))


def key_refused(name: str, user: str, end: Endpoint, tries: KeySequence, banner: str, allowed: str) -> SwarmbookError:
    """Return the error of a login that sshd did not let in.

    Args:
        name: The node.
        user: Who wanted in.
        end: Where.
        tries: The keys that were tried.
        banner: What the server said meanwhile.
        allowed: The ways of logging in that it would take; empty where it did not say.
    """
    where, said = f"{name} ({user}@{end})", _words(banner)
    if not_yet(banner):
        return HostUnreachable(
            f"{name} is still booting and accepts only root logins",
            where=where,
            wanted="a machine that has finished booting",
            seen=said,
            next="run it again in a minute",
            code=Code.LOGIN_NOT_YET,
        )
    if _EXPIRED_ACCOUNT.search(banner):
        return LoginRefused(
            f"the account {user} on {name} has expired",
            where=where,
            wanted="an account that has not expired",
            seen=said,
            next=f"on that host, as root: chage -E -1 {user}",
            code=Code.LOGIN_RUNS_NOTHING,
        )
    seen = _words(f"permission denied ({allowed or 'publickey'})", banner)
    if tries.own_key:
        return LoginRefused(
            f"{name} does not accept the cluster's SSH key",
            where=where,
            wanted=f"{tries.own}.pub in {user}'s authorized_keys, and an sshd that allows this user to log in",
            seen=seen,
            next=f"restore {typed(tries.own)}; if you replaced the key on purpose: swarmbook run PARAMS --only 01",
        )
    return LoginRefused(
        f"{name} accepts none of the {tries.tried} keys that were tried",
        where=where,
        wanted=f"an sshd that allows {user} to log in, and one of these keys in that user's authorized_keys: {tries}",
        seen=seen,
        next=(
            f"from a computer that can still log in: ssh-copy-id -p {end.port} {user}@{end.host}; or select the "
            "correct key with ssh_key_file, or with IdentityFile and IdentitiesOnly yes in your SSH configuration"
        ),
    )


def another_host_key(name: str, user: str, end: Endpoint, wanted: str, seen: str, known_hosts: Path) -> HostKeyMismatch:
    """Return the error of a host that shows another key than before."""
    return HostKeyMismatch(
        f"the host key of {name} differs from the key that was pinned on the first connection",
        where=f"{name} ({user}@{end})",
        wanted=wanted,
        seen=seen,
        next=(
            f"verify which machine is at {end}; if you reinstalled the machine: "
            f"ssh-keygen -f {typed(known_hosts)} -R '{known_name(end)}' && swarmbook run PARAMS --only 01"
        ),
    )


def nothing_in_common(name: str, user: str, end: Endpoint, seen: str) -> LoginRefused:
    """Return the error of a server with which no algorithm is shared."""
    return LoginRefused(
        f"{name} and this computer have no SSH algorithms in common",
        where=f"{name} ({user}@{end})",
        wanted="a key exchange, a cipher and a host key type (ed25519, ECDSA or RSA) that both sides support",
        seen=seen[:_MOST],
        next=(
            "check KexAlgorithms and HostKeyAlgorithms in the host's sshd_config; "
            f"to list its algorithms: ssh -vv -p {end.port} {user}@{end.host}"
        ),
        code=Code.LOGIN_RUNS_NOTHING,
    )


def unanswered(error: Exception) -> str:
    """Say what became of a connection that got no answer, in words that lead somewhere."""
    said = str(error) or type(error).__name__
    if NO_GREETING in said:
        return (
            f"{said}: the server accepted the connection but sent no banner; "
            "it may be starting, or limiting connections from this computer (MaxStartups, PerSourcePenalties)"
        )
    return said


def runs_nothing(name: str, user: str, end: Endpoint, said: Output) -> LoginRefused:
    """Return the error of a login that was let in, and ran nothing of ours.

    Args:
        name: The node.
        user: Who logged in.
        end: Where.
        said: What came instead.
    """
    words = _words(said.stdout, said.stderr)
    again = f"to reproduce the problem: swarmbook ssh {name}"
    if match := _ANOTHER_USER.search(words):
        what, next = (
            f"{name} requires a login as a user other than {user}",
            f"set hosts: [{name}={match['user']}@{end}] in the parameters",
        )
    elif _EXPIRED_PASSWORD.search(words):
        what = f"the password of {user} on {name} has expired and must be changed before commands can run"
        next = (
            f"log in to set a new password: ssh -t -p {end.port} {user}@{end.host}; "
            f"or, as root on that host: chage -M -1 -d $(date +%F) {user}"
        )
    elif _NO_SHELL.search(words):
        what = f"{user} on {name} has no login shell"
        next = f"on that host, as root: chsh -s /bin/sh {user}; or log in as another user"
    else:
        what = f"{user} can log in to {name}, but cannot run commands"
        next = f"check for a restricted shell or a forced command (command=... in authorized_keys, ForceCommand in sshd_config); {again}"
    return LoginRefused(
        what,
        where=f"{name} ({user}@{end})",
        wanted="a shell that runs commands",
        seen=words or f"no output, exit {said.exit}",
        next=next,
        code=Code.LOGIN_RUNS_NOTHING,
    )


def not_root(name: str, user: str, end: Endpoint, said: Output) -> WorldError:
    """Return the error of a user who runs commands, and may not become root."""
    return WorldError(
        f"{user} cannot use sudo on {name} without a password",
        where=f"{name} ({user}@{end})",
        wanted=f"passwordless sudo, granted by this line in a file in /etc/sudoers.d: {user} ALL=(ALL) NOPASSWD: ALL",
        seen=_words(said.stderr, said.stdout) or f"exit {said.exit}",
        next=f"add that line: ssh -t -p {end.port} {user}@{end.host} sudo visudo -f /etc/sudoers.d/{user}; or log in as root",
        code=Code.SUDO_ASKS,
    )


def forwarding_refused(name: str, user: str, end: Endpoint, seen: str) -> LoginRefused:
    """Return the error of an SSH server that forwards no connection for us."""
    return LoginRefused(
        f"the SSH server of {name} does not allow port forwarding",
        where=f"{name} ({user}@{end})",
        wanted="AllowTcpForwarding yes (or local), no DisableForwarding, and no PermitOpen that excludes the cluster's ports",
        seen=seen[:_MOST],
        next=(
            f"on {name}, correct sshd_config and remove restrict or no-port-forwarding from {user}'s authorized_keys, "
            "then: systemctl reload ssh"
        ),
        code=Code.FORWARDING_REFUSED,
    )
