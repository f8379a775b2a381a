"""Logins through a real sshd: different shells, login noise, and every kind of refusal."""

import getpass
import shutil
import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable, LoginRefused
from swarmbook.docker.tunnel import _forward_output
from swarmbook.model.node import Endpoint, Identity, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh import lease
from swarmbook.ssh.channel import Output
from swarmbook.ssh.commands import sh
from swarmbook.ssh.framing import Frame, LoginStage
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.identities import KeySequence
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.lease import Lease
from swarmbook.ssh.login_errors import cannot_run_commands_error, key_refused_error, sudo_error
from swarmbook.ssh.probe import Probe
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.skips import require_programs
from tests.unit.sshd import Server, free_port

END = Endpoint("192.0.2.7", 22)


@pytest.fixture
def login(tmp_path: Path, node: Callable[..., Node], server: Server) -> Iterator[Callable[..., Host]]:
    """Log in to an sshd with custom settings. `shell` is a script that replaces the user's login shell."""
    servers: list[Server] = []
    opened: list[Host] = []

    def make(shell: str = "", user: str = "", **settings: Any) -> Host:
        folder = tmp_path / f"sshd-{len(servers)}"
        folder.mkdir()
        if shell:
            program = folder / "shell"
            program.write_text(f"#!/bin/sh\n{shell}\n")
            program.chmod(0o755)
            settings["ForceCommand"] = program
        servers.append(Server(folder, **settings))
        cluster = Cluster("lab")
        generate_key(cluster.key_file, "test")
        servers[-1].authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
        end = Endpoint("127.0.0.1", servers[-1].port)
        at = node("sw1", ssh=end, host_key=servers[-1].key, user=user or getpass.getuser())
        cluster.save_nodes([at], "test")
        opened.append(Host(at, cluster, Transcript()))
        return opened[-1]

    yield make
    for host in opened:
        host.close()
    for each in servers:
        each.stop()


# -- shells and noise ------------------------------------------------------------------------------------------------------

#: Every character that a shell might interpret.
AWKWARD = 'it\'s "$HOME" `id` \\ \\\\ ! !! ~ * ? [a] {b} <c> (d) | & ; # %s ^ \t é 漢\nsecond line\n'


@pytest.mark.parametrize("shell", ["sh", "bash", "tcsh", "fish"])
def test_commands_work_under_every_login_shell(login: Callable[..., Host], shell: str, tmp_path: Path) -> None:
    require_programs(shell)
    found = shutil.which(shell)
    host = login(f'exec {found} -c "$SSH_ORIGINAL_COMMAND"')
    assert host.run(sh("printf %s @{text}", text=AWKWARD)).stdout == AWKWARD
    assert len(host.run(sh("printf %s @{text} | wc -c", text="x" * 100_000 + AWKWARD * 1000)).stdout.split()) == 1
    assert host.run(sh("cat; exit 3"), check=False) == Output(3, "", ""), "standard input is closed"
    host.put(str(tmp_path / "file"), AWKWARD)
    assert (tmp_path / "file").read_text() == AWKWARD
    assert host.ask(Probe(sh("echo one | as said"), lambda facts: facts["said"])) == ["one"]


def test_a_script_may_exceed_the_command_line_limit(login: Callable[..., Host]) -> None:
    text = "y" * 300_000
    assert login().run(sh(": @{text}; echo ran", text=text)).stdout == "ran\n"


#: Imitates a .bashrc that prints text at login and at exit.
NOISY = """echo '*** Welcome to g1 ***'; printf 'without an end'; printf 'as root\\n facts\\n' >&2
bash -c "$SSH_ORIGINAL_COMMAND"
code=$?
echo good-bye; echo bye >&2
exit $code"""


def test_text_printed_by_the_login_shell_is_removed_from_the_output(login: Callable[..., Host], tmp_path: Path) -> None:
    host = login(NOISY)
    result = host.run("echo out; echo err >&2; exit 3", check=False)
    assert (
        (result.exit, result.stdout) == (3, "out\n")
        and result.stderr.startswith("err\n")
        and "as root" not in result.stderr
    )
    assert host.run("printf 'no newline'").stdout == "no newline"
    assert host.run("true").stdout == ""
    assert host.ask(Probe(sh("hostname | as name"), lambda facts: list(facts))) == ["name"]
    host.put(str(tmp_path / "file"), b"\x00 whole \xff")
    assert (tmp_path / "file").read_bytes() == b"\x00 whole \xff"


def test_leases_and_engine_tunnels_skip_text_printed_by_the_login_shell(
    login: Callable[..., Host], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lease, "_FOLDER", str(tmp_path))
    held = Lease(login(NOISY), "lab", "me")
    assert held.holder is None
    held.release()

    class Channel:
        def __init__(self, *pieces: bytes) -> None:
            self._pieces = list(pieces)

        def recv(self, most: int) -> bytes:
            return self._pieces.pop(0) if self._pieces else b""

    begins = Frame("m").start_marker
    for pieces, passed in (
        ((b"noise", b" and m-r", b"oot\nHTTP/1.1 ", b"200 OK"), b"HTTP/1.1 200 OK"),
        ((b"m-root\n", b"HTTP"), b"HTTP"),
        ((b"m-root\n",), b""),
        ((b"This account is currently not available.\n",), b""),
    ):
        near, far = socket.socketpair()
        with near, far:
            thread = threading.Thread(target=_forward_output, args=(Channel(*pieces), near, begins))
            thread.start()
            output = b""
            while data := far.recv(100):
                output += data
            thread.join(60)
        assert output == passed


@pytest.mark.parametrize(
    ("out", "err", "stage", "own"),
    [
        ("", "", LoginStage.NOTHING_RAN, ("", "")),
        ("m-root", "", LoginStage.NOTHING_RAN, ("m-root", "")),
        ("hi\nm-in\n", "hey\nm-in\nsudo: no\n", LoginStage.NOT_ROOT, ("", "sudo: no\n")),
        ("hi m-in\nm-root\nout\nm-end\nbye\n", "m-in\nm-root\nerr\n", LoginStage.ROOT, ("out\n", "err\n")),
        ("m-in\nm-root\nhalf", "", LoginStage.ROOT, ("half", "")),
        ("m-in\nm-root\nhalfm-end\n", "", LoginStage.ROOT, ("half", "")),
        ("m-in\nm-root\nm-root\nm-end\nm-end\n", "", LoginStage.ROOT, ("m-root\nm-end\n", "")),
    ],
)
def test_the_output_of_a_command_is_extracted_from_between_its_markers(
    out: str, err: str, stage: LoginStage, own: tuple[str, str]
) -> None:
    assert Frame("m").extract(Output(1, out, err)) == (stage, Output(1, *own))


def test_the_markers_around_each_commands_output_are_unique() -> None:
    assert len({Frame().mark for _ in range(50)}) == 50


# -- refused logins ----------------------------------------------------------------------------------------------------

REFUSED_LOGINS = {
    "a cloud image's root": (
        """echo 'Please login as the user "debian" rather than the user "root".'; sleep 0.1; exit 142""",
        ["hosts:", "debian@127.0.0.1"],
    ),
    "an expired password": (
        "echo 'WARNING: Your password has expired.'; echo 'Password change required but no TTY available.' >&2; exit 1",
        ["chage -M -1", "ssh -t -p"],
    ),
    "no shell": ("echo 'This account is currently not available.'; exit 1", ["chsh -s /bin/sh"]),
    "a forced command": ("exec date", ["ForceCommand", "authorized_keys"]),
    "a silent login": ("exit 0", ["ForceCommand", "exit 0"]),
    "an interactive menu": ("cat >/dev/null; echo 'Choose: 1) reboot 2) exit'", ["1) reboot"]),
}


@pytest.mark.parametrize(("shell", "words"), REFUSED_LOGINS.values(), ids=REFUSED_LOGINS)
@pytest.mark.parametrize("check", [True, False])
def test_a_login_that_cannot_run_commands_is_explained(
    login: Callable[..., Host], shell: str, words: list[str], check: bool
) -> None:
    with raises(Code.LOGIN_RUNS_NOTHING, "sw1", *words) as caught:
        login(shell).run("true", check=check)
    assert isinstance(caught.value, LoginRefused) and "sudo" not in str(caught.value)


def test_a_user_without_passwordless_sudo_is_explained() -> None:
    frame = Frame("m")
    stage, output = frame.extract(Output(1, "welcome\nm-in\n", "noise\nm-in\nsudo: a password is required\n"))
    error = sudo_error("sw1", "deploy", END, output)
    assert stage is LoginStage.NOT_ROOT and error.code is Code.SUDO_ASKS
    assert error.seen == "sudo: a password is required" and "visudo -f /etc/sudoers.d/deploy" in str(error)


@pytest.mark.parametrize(
    ("banner", "code", "words"),
    [
        ("", Code.LOGIN_REFUSED, "authorized_keys"),
        ("System is booting up. See pam_nologin(8)\n", Code.LOGIN_NOT_YET, "pam_nologin"),
        ("Your account has expired; please contact your administrator", Code.LOGIN_RUNS_NOTHING, "chage -E -1 deploy"),
    ],
)
def test_the_server_banner_determines_which_login_error_is_reported(banner: str, code: Code, words: str) -> None:
    error = key_refused_error(
        "sw1", "deploy", END, KeySequence("deploy", [Identity()], Path("/keys/id")), banner, "password"
    )
    assert error.code is code and words in str(error) and banner.strip() in (error.seen or "")
    assert isinstance(error, LoginRefused) is (code is not Code.LOGIN_NOT_YET) and isinstance(error, HostUnreachable)


def test_a_user_denied_by_sshd_is_explained(login: Callable[..., Host]) -> None:
    with raises(Code.LOGIN_REFUSED, "sw1", "authorized_keys"):
        login(DenyUsers=getpass.getuser()).run("true")


def test_a_server_that_shares_no_algorithm_with_the_client_gets_an_explanatory_error(
    login: Callable[..., Host],
) -> None:
    with raises(Code.LOGIN_RUNS_NOTHING, "sw1", "KexAlgorithms"):
        login(KexAlgorithms="diffie-hellman-group18-sha512").run("true")


def test_login_output_in_an_error_is_truncated() -> None:
    error = cannot_run_commands_error("sw1", "deploy", END, Output(1, "x" * 5000, ""))
    assert len(error.seen or "") <= 300


# -- forwarding and files --------------------------------------------------------------------------------------------------


def test_prohibited_forwarding_is_distinguished_from_a_closed_port(login: Callable[..., Host]) -> None:
    port = free_port()
    assert login().forwarding_error("127.0.0.1", port) == ""
    for settings in (
        {"AllowTcpForwarding": "no"},
        {"AllowTcpForwarding": "remote"},
        {"DisableForwarding": "yes"},
        {"PermitOpen": "127.0.0.1:1"},
    ):
        assert "rohibited" in login(**settings).forwarding_error("127.0.0.1", port), settings


def test_a_jump_host_that_prohibits_forwarding_is_explained(
    login: Callable[..., Host], node: Callable[..., Node]
) -> None:
    from swarmbook.model.node import Jump

    before = login(AllowTcpForwarding="no").node
    behind = login().node
    jump = Jump(before.ssh, before.host_key, before.user)
    at = node("sw1", ssh=behind.ssh, host_key=behind.host_key, user=behind.user, jump=jump)
    cluster = Cluster("lab")
    cluster.save_nodes([at], "test")
    host = Host(at, cluster, Transcript())
    with raises(Code.FORWARDING_REFUSED, "jump host", "AllowTcpForwarding yes", str(before.ssh)):
        host.run("true")


def test_put_works_without_sftp(login: Callable[..., Host], tmp_path: Path) -> None:
    host = login(Subsystem="none /bin/false")
    host.put(str(tmp_path / "a" / "file"), "there", mode=0o640)
    assert (tmp_path / "a" / "file").stat().st_mode & 0o777 == 0o640
    assert (tmp_path / "a").stat().st_mode & 0o777 == 0o755
