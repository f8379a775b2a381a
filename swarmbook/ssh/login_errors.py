"""Explain a refused login: by sshd, PAM, the login shell, a forced command or sudo."""

import re
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostKeyMismatch, HostUnreachable, LoginRefused, SwarmbookError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.text import shell_quoted
from swarmbook.model.node import Endpoint, known_name
from swarmbook.ssh.channel import Output
from swarmbook.ssh.identities import KeySequence

_MAX_EXCERPT_LENGTH = 300
#: paramiko's message when a server closes the connection before sending its banner.
NO_BANNER_MESSAGE = "Error reading SSH protocol banner"
#: These patterns match the messages of PAM, sshd, the shadow suite and cloud images. A match only selects the advice;
#: the error always quotes the original message.
_BOOTING_OR_STOPPING = re.compile(r"pam_nologin|system is booting up|system is going down", re.IGNORECASE)
_EXPIRED_PASSWORD = re.compile(r"password .{0,20}expired|password change required|change your password", re.IGNORECASE)
_EXPIRED_ACCOUNT = re.compile(r"account .{0,20}expired", re.IGNORECASE)
_LOG_IN_AS_OTHER_USER = re.compile(r"log ?in as the user [\"'`]?(?P<user>[A-Za-z_][A-Za-z0-9_.-]{0,31})", re.IGNORECASE)
_NO_SHELL = re.compile(r"account is currently not available|nologin", re.IGNORECASE)


def _excerpt(*texts: str) -> str:
    return mask("\n".join(text.strip() for text in texts if text.strip()))[:_MAX_EXCERPT_LENGTH]


def is_booting(banner: str) -> bool:
    """Tell whether a login is refused only temporarily, because the machine is booting or shutting down."""
    return bool(_BOOTING_OR_STOPPING.search(banner))


def key_refused_error(
    name: str, user: str, endpoint: Endpoint, keys: KeySequence, banner: str, allowed: str
) -> SwarmbookError:
    """Build the error for a login that sshd rejected. ``allowed`` lists the server's login methods, if known."""
    where = f"{name} ({user}@{endpoint})"
    message = _excerpt(banner)
    if is_booting(banner):
        return HostUnreachable(
            f"{name} is still booting and accepts only root logins",
            where=where,
            wanted="a machine that has finished booting",
            seen=message,
            next="run it again in a minute",
            code=Code.LOGIN_NOT_YET,
        )
    if _EXPIRED_ACCOUNT.search(banner):
        return LoginRefused(
            f"the account {user} on {name} has expired",
            where=where,
            wanted="an account that has not expired",
            seen=message,
            next=f"on that host, as root: chage -E -1 {user}",
            code=Code.LOGIN_RUNS_NOTHING,
        )
    actual = _excerpt(f"permission denied ({allowed or 'publickey'})", banner)
    if keys.only_cluster_key:
        return LoginRefused(
            f"{name} does not accept the cluster's SSH key",
            where=where,
            wanted=f"{keys.cluster_key_file}.pub in {user}'s authorized_keys, and an sshd that allows this user to log in",
            seen=actual,
            next=f"restore {shell_quoted(keys.cluster_key_file)}; if you replaced the key on purpose: swarmbook run PARAMS --only 01",
        )
    return LoginRefused(
        f"{name} accepts none of the {keys.tried_count} keys that were tried",
        where=where,
        wanted=f"an sshd that allows {user} to log in, and one of these keys in that user's authorized_keys: {keys}",
        seen=actual,
        next=(
            f"from a computer that can still log in: ssh-copy-id -p {endpoint.port} {user}@{endpoint.host}; or select the "
            "correct key with ssh_key_file, or with IdentityFile and IdentitiesOnly yes in your SSH configuration"
        ),
    )


def host_key_changed_error(
    name: str, user: str, endpoint: Endpoint, expected: str, actual: str, known_hosts: Path
) -> HostKeyMismatch:
    """Build the error for a host whose key has changed."""
    return HostKeyMismatch(
        f"the host key of {name} differs from the key that was pinned on the first connection",
        where=f"{name} ({user}@{endpoint})",
        wanted=expected,
        seen=actual,
        next=(
            f"verify which machine is at {endpoint}; if you reinstalled the machine: "
            f"ssh-keygen -f {shell_quoted(known_hosts)} -R '{known_name(endpoint)}' && swarmbook run PARAMS --only 01"
        ),
    )


def no_common_algorithms_error(name: str, user: str, endpoint: Endpoint, actual: str) -> LoginRefused:
    """Build the error for a server that supports none of the client's algorithms."""
    return LoginRefused(
        f"{name} and this computer have no SSH algorithms in common",
        where=f"{name} ({user}@{endpoint})",
        wanted="a key exchange, a cipher and a host key type (ed25519, ECDSA or RSA) that both sides support",
        seen=actual[:_MAX_EXCERPT_LENGTH],
        next=(
            "check KexAlgorithms and HostKeyAlgorithms in the host's sshd_config; "
            f"to list its algorithms: ssh -vv -p {endpoint.port} {user}@{endpoint.host}"
        ),
        code=Code.LOGIN_RUNS_NOTHING,
    )


def describe_no_response(error: Exception) -> str:
    """Describe a failed connection attempt, with the likely causes if the server sent no banner."""
    message = str(error) or type(error).__name__
    if NO_BANNER_MESSAGE in message:
        return (
            f"{message}: the server accepted the connection but sent no banner; "
            "it may be starting, or limiting connections from this computer (MaxStartups, PerSourcePenalties)"
        )
    return message


def cannot_run_commands_error(name: str, user: str, endpoint: Endpoint, output: Output) -> LoginRefused:
    """Build the error for a successful login that did not run the command, given the login's output."""
    message = _excerpt(output.stdout, output.stderr)
    reproduce = f"to reproduce the problem: swarmbook ssh {name}"
    if match := _LOG_IN_AS_OTHER_USER.search(message):
        what = f"{name} requires a login as a user other than {user}"
        next = f"set hosts: [{name}={match['user']}@{endpoint}] in the parameters"
    elif _EXPIRED_PASSWORD.search(message):
        what = f"the password of {user} on {name} has expired and must be changed before commands can run"
        next = (
            f"log in to set a new password: ssh -t -p {endpoint.port} {user}@{endpoint.host}; "
            f"or, as root on that host: chage -M -1 -d $(date +%F) {user}"
        )
    elif _NO_SHELL.search(message):
        what = f"{user} on {name} has no login shell"
        next = f"on that host, as root: chsh -s /bin/sh {user}; or log in as another user"
    else:
        what = f"{user} can log in to {name}, but cannot run commands"
        next = f"check for a restricted shell or a forced command (command=... in authorized_keys, ForceCommand in sshd_config); {reproduce}"
    return LoginRefused(
        what,
        where=f"{name} ({user}@{endpoint})",
        wanted="a shell that runs commands",
        seen=message or f"no output, exit {output.exit}",
        next=next,
        code=Code.LOGIN_RUNS_NOTHING,
    )


def sudo_error(name: str, user: str, endpoint: Endpoint, output: Output) -> WorldError:
    """Build the error for a user who can run commands but cannot become root."""
    return WorldError(
        f"{user} cannot use sudo on {name} without a password",
        where=f"{name} ({user}@{endpoint})",
        wanted=f"passwordless sudo, granted by this line in a file in /etc/sudoers.d: {user} ALL=(ALL) NOPASSWD: ALL",
        seen=_excerpt(output.stderr, output.stdout) or f"exit {output.exit}",
        next=f"add that line: ssh -t -p {endpoint.port} {user}@{endpoint.host} sudo visudo -f /etc/sudoers.d/{user}; or log in as root",
        code=Code.SUDO_ASKS,
    )


def forwarding_refused_error(name: str, user: str, endpoint: Endpoint, actual: str) -> LoginRefused:
    """Build the error for an SSH server that refuses port forwarding."""
    return LoginRefused(
        f"the SSH server of {name} does not allow port forwarding",
        where=f"{name} ({user}@{endpoint})",
        wanted="AllowTcpForwarding yes (or local), no DisableForwarding, and no PermitOpen that excludes the cluster's ports",
        seen=actual[:_MAX_EXCERPT_LENGTH],
        next=(
            f"on {name}, correct sshd_config and remove restrict or no-port-forwarding from {user}'s authorized_keys, "
            "then: systemctl reload ssh"
        ),
        code=Code.FORWARDING_REFUSED,
    )
