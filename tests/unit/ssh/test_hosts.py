"""SSH against a real sshd on the loopback: strict host keys, timeouts and error reporting."""

import base64
import contextlib
import dataclasses
import filecmp
import getpass
import io
import os
import secrets
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from paramiko import HostKeys

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, LoginRefused, SwarmbookError, WorldError
from swarmbook.base.secrets import MASK, register
from swarmbook.base.wait import wait_for
from swarmbook.model.command import Excerpt
from swarmbook.model.node import Endpoint, Jump, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh import hosts
from swarmbook.ssh.channel import execute
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, Fleet, fan_out
from swarmbook.ssh.hosts import Host, Output
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.probe import Probe
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.sshd import Server, free_port, host_key

MakeNode = Callable[..., Node]


def test_run_returns_the_exit_code_and_both_streams(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    assert host.run("echo out; echo err >&2") == Output(0, "out\n", "err\n")
    assert host.run('echo "it\'s $((6*7))"\nwc -c', check=False).stdout == "it's 42\n0\n", "standard input is closed"
    assert host.run("exit 3", check=False).exit == 3
    assert (
        len(host.run("head -c 3000000 /dev/zero | tr '\\0' x; head -c 300000 /dev/zero | tr '\\0' y >&2").stdout)
        == 3_000_000
    )


@pytest.mark.slow
def test_a_node_is_reached_through_a_jump_host(fleet: Callable[..., Fleet], server: Server, tmp_path: Path) -> None:
    before = Server(tmp_path)
    (tmp_path / "authorized_keys").unlink()
    (tmp_path / "authorized_keys").symlink_to(server.authorized)
    jump = Jump(Endpoint("127.0.0.1", before.port), before.key, getpass.getuser())
    try:
        opened = fleet("sw1", "sw2", jump=jump)
        assert opened.each(lambda host: host.run("echo $SSH_CONNECTION | cut -d' ' -f4").stdout) == dict.fromkeys(
            ("sw1", "sw2"), f"{server.port}\n"
        )
        assert (tmp_path / "log").read_text().count("Accepted publickey") == 2, (
            "both logins passed through the jump host"
        )
        cluster = Cluster("lab")
        assert cluster.nodes == [host.node for host in opened], "the inventory stores the jump host"
        assert cluster.read_known_hosts().count(before.key) == 1
        typed = subprocess.run(
            ["ssh", "-F", str(cluster.ssh_config), "sw2", "echo typed"], capture_output=True, text=True, timeout=120
        )
        assert typed.stdout == "typed\n", typed.stderr
        with (
            opened["sw1"].forward("127.0.0.1", server.port) as port,
            socket.create_connection(("127.0.0.1", port), 120) as through,
        ):
            assert through.recv(4) == b"SSH-"
        with raises(Code.HOST_KEY_CHANGED, "sw1's jump host"):
            fleet("sw1", jump=dataclasses.replace(jump, host_key=server.key))["sw1"].run("true")
        with raises(Code.HOST_UNREACHABLE, "sw1"):
            fleet("sw1", jump=jump, port=free_port())["sw1"].run("true")
    finally:
        before.stop()
    with raises(Code.HOST_UNREACHABLE, "sw1's jump host"):
        fleet("sw1", jump=jump)["sw1"].run("true")


def test_a_failed_command_is_reported_with_secrets_masked(fleet: Callable[..., Fleet]) -> None:
    register("s3cr3t-value")
    host = fleet()["sw1"]
    with raises(Code.COMMAND_FAILED, "sw1") as caught:
        host.run("echo s3cr3t-value; echo no space s3cr3t-value >&2; exit 7")
    message = str(caught.value)
    assert "exit 7" in message
    assert f"no space {MASK}" in message
    assert "s3cr3t" not in message
    assert "swarmbook ssh sw1" in message


def test_every_command_is_recorded(fleet: Callable[..., Fleet]) -> None:
    opened = fleet()
    transcript = opened["sw1"].transcript
    opened["sw1"].run("true")
    opened["sw1"].run("false", check=False)
    opened["sw1"].run("echo rows >&2; exit 2", check=False, quiet=True)
    recorded = [(command.text, command.exit, command.tail) for command in transcript.since(0)]
    assert recorded == [("true", 0, ""), ("false", 1, ""), ("echo rows >&2; exit 2", 2, "")]


def test_a_probe_shows_only_the_facts_that_it_names_and_has_read(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    script = sh("echo a | as safe; echo b | as private; exit; echo c | as skipped")
    host.ask(Probe(script, dict, shown={"safe": "", "skipped": ""}))
    assert [command.excerpts for command in host.transcript.since(0)] == [(Excerpt("echo a", "a"),)]


def test_a_timeout_kills_the_remote_command(fleet: Callable[..., Fleet], tmp_path: Path) -> None:
    host = fleet()["sw1"]
    mark = f"600.{secrets.randbelow(10**12):012}"  # identifies the shell and its child in the process list
    with raises(Code.COMMAND_TIMED_OUT, "sw1", "0.3 s"):
        host.run(f"sleep {mark}; touch {tmp_path}/went-on", timeout_s=0.3)
    until(lambda: not running(mark), why=f"the remote command is still running: {running(mark)}")
    assert not (tmp_path / "went-on").exists()
    assert host.run("echo again").stdout == "again\n"


def test_a_timeout_names_a_background_program_that_holds_the_output(
    fleet: Callable[..., Fleet], monkeypatch: pytest.MonkeyPatch
) -> None:
    def execute_with_fake_clock(channel: Any, **options: Any) -> Output:
        """Let the deadline pass once the input is sent and the shell has exited."""

        def monotonic() -> float:
            return 3600.0 if channel.eof_sent and channel.exit_status_ready() else 0.0

        monkeypatch.setattr("swarmbook.ssh.channel.time", SimpleNamespace(monotonic=monotonic))
        return execute(channel, **options)

    host = fleet()["sw1"]
    host.connection()
    monkeypatch.setattr(hosts, "execute", execute_with_fake_clock)
    with raises(Code.COMMAND_TIMED_OUT, "/dev/null"):
        host.run("while echo running; do sleep 0.1; done &", timeout_s=60)


def test_endless_command_output_is_cut_off_at_the_size_limit(fleet: Callable[..., Fleet]) -> None:
    """Without the limit, 650 MiB were buffered in 8 s."""
    host = fleet()["sw1"]
    for flood in ("yes", "yes >&2", "yes & yes >&2"):
        with raises(Code.OUTPUT_TOO_LONG, "sw1") as caught:
            host.run(flood, check=False, timeout_s=60, most=3 << 20)
        assert caught.value.wanted == "at most 3,072 KiB"
    assert host.run("echo again").stdout == "again\n"


def test_the_deadline_applies_while_output_keeps_arriving(fleet: Callable[..., Fleet]) -> None:
    """The deadline is also enforced locally, because a host may ignore the remote `timeout` command."""
    connection = fleet()["sw1"].connection()
    began = time.monotonic()
    with pytest.raises(TimeoutError):
        execute(connection.transport.open_session(), "while :; do echo x; sleep 0.05; done", 1, 1 << 20)
    assert time.monotonic() - began < 30, "the deadline did not stop the command"


def test_terminal_escape_sequences_in_output_are_neutralized(fleet: Callable[..., Fleet]) -> None:
    output = fleet()["sw1"].run(
        r"printf '\033]52;c;aWQ=\007\033[2J\033[31mred\033[0m\r\n\rx\233'; printf '\302\2332J\342\200\256' >&2"
    )
    assert output.stdout == r"\x1b]52;c;aWQ=\x07\x1b[2Jred" + "\n" + r"\rx" + "\ufffd"
    assert output.stderr == r"\x9b2J\u202e"


def running(mark: str) -> list[bytes]:
    """The command lines of this computer's processes that contain a marker."""
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            found.append((folder / "cmdline").read_bytes())
    return [line for line in found if mark.encode() in line]


def until(what: Callable[[], object], why: str) -> None:
    """Wait for a condition. The timeout is generous, and only catches hangs."""
    limit = time.monotonic() + 120
    while not what():
        assert time.monotonic() < limit, why
        time.sleep(0.02)


@pytest.mark.parametrize("signal", ["KILL", "TERM", "INT"])
@pytest.mark.parametrize("check", [True, False])
def test_a_killed_command_is_an_error_even_without_check(fleet: Callable[..., Fleet], signal: str, check: bool) -> None:
    """In a stress test, a killed `docker ps` was mistaken for a node without containers."""
    host = fleet()["sw1"]
    with raises(Code.COMMAND_KILLED, "sw1"):
        host.run(f"echo half an answer; kill -{signal} $PPID; exec sleep 5 >/dev/null 2>&1", check=check)
    assert host.run("echo again").stdout == "again\n"


@pytest.mark.parametrize("code", [130, 137, 143])
def test_a_signal_exit_code_counts_as_a_killed_command(fleet: Callable[..., Fleet], code: int) -> None:
    """On a busy machine, timeout(1) reports a third of killed commands with an exit code instead of a signal."""
    with raises(Code.COMMAND_KILLED, "sw1"):
        fleet()["sw1"].run(f"echo half an answer; exit {code}", check=False)


@pytest.mark.needs("ps")
def test_a_connection_lost_during_a_command_is_an_error(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    with raises(Code.CONNECTION_BROKE, "sw1"):
        # Kill the grandparent, which is sshd's process for this connection.
        host.run("kill -KILL $(ps -o ppid= -p $PPID)", check=False)
    assert host.run("echo again").stdout == "again\n"


def test_put_writes_the_content_and_mode(fleet: Callable[..., Fleet], tmp_path: Path) -> None:
    host = fleet()["sw1"]
    target = tmp_path / "new folder" / "it's a file"
    host.put(str(target), "grüße\n", mode=0o600)
    assert target.read_text() == "grüße\n"
    assert target.stat().st_mode & 0o777 == 0o600
    host.put(str(target), b"\x00\xff")
    assert target.read_bytes() == b"\x00\xff"
    assert target.stat().st_mode & 0o777 == 0o644
    assert os.listdir(target.parent) == ["it's a file"]
    assert "grüße" not in str(host.transcript.since(0))


def test_a_large_file_is_sent_in_chunks(
    fleet: Callable[..., Fleet], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = tmp_path / "dump"
    source.write_bytes(os.urandom(3 << 20))

    def never(self: Path) -> bytes:
        raise AssertionError("it may be larger than memory")

    host = fleet()["sw1"]
    host.connection()
    monkeypatch.setattr(Path, "read_bytes", never)
    host.put(str(tmp_path / "there"), source)
    assert filecmp.cmp(source, tmp_path / "there", shallow=False)


def test_a_command_uses_the_hosts_default_timeout(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    host.timeout_s = 0.5
    with raises(Code.COMMAND_TIMED_OUT, "0.5 s", "wait_timeout"):
        host.run("sleep 30")
    assert host.run("sleep 0.6; echo ran", timeout_s=20).stdout == "ran\n"


def test_a_truncated_upload_does_not_replace_the_file(
    fleet: Callable[..., Fleet], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node must check the size, because it cannot tell a lost connection from the end of the file."""
    host, target = fleet()["sw1"], tmp_path / "settings"
    target.write_text("before")
    cut = hosts.execute
    monkeypatch.setattr(
        hosts, "execute", lambda channel, sent, **options: cut(channel, sent=[b"".join(sent)[:-3]], **options)
    )
    with raises(Code.COMMAND_FAILED, "sw1") as caught:
        host.put(str(target), "after, and whole")
    assert "truncated" in str(caught.value)
    assert target.read_text() == "before" and not (tmp_path / "settings.new").exists()


def test_put_does_not_follow_a_symlink_at_the_temporary_name(fleet: Callable[..., Fleet], tmp_path: Path) -> None:
    elsewhere = tmp_path / "elsewhere"
    elsewhere.write_text("someone's")
    (tmp_path / "target.new").symlink_to(elsewhere)
    fleet()["sw1"].put(str(tmp_path / "target"), "ours", mode=0o600)
    assert elsewhere.read_text() == "someone's" and (tmp_path / "target").read_text() == "ours"


def test_forward_relays_data_until_the_context_exits(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    with socket.create_server(("127.0.0.1", 0)) as far:

        def echo() -> None:
            for _ in range(2):
                stream, _ = far.accept()
                with stream:
                    while data := stream.recv(65536):
                        stream.sendall(data)

        threading.Thread(target=echo, daemon=True).start()
        payload = os.urandom(300_000)
        with host.forward("127.0.0.1", far.getsockname()[1]) as port:
            for _ in range(2):
                with socket.create_connection(("127.0.0.1", port), timeout=120) as near:
                    sender = threading.Thread(target=near.sendall, args=(payload,))
                    sender.start()
                    got = b""
                    while len(got) < len(payload):
                        got += near.recv(65536)
                    sender.join(120)
                    assert got == payload
        with pytest.raises(OSError), socket.create_connection(("127.0.0.1", port), timeout=120):
            pass


def test_forwarding_to_a_closed_port_closes_the_local_connection(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    with (
        host.forward("127.0.0.1", free_port()) as port,
        socket.create_connection(("127.0.0.1", port), timeout=120) as near,
    ):
        assert near.recv(1) == b""


def test_the_connection_survives_data_that_arrives_while_a_forwarded_channel_closes(fleet, monkeypatch) -> None:
    """paramiko's pipe for select() is closed in two steps. The delay lets the server's data arrive between them."""

    def close_slowly(pipe) -> None:
        os.close(pipe._rfd)
        time.sleep(0.5)
        os.close(pipe._wfd)
        pipe._closed = True

    monkeypatch.setattr("paramiko.pipe.PosixPipe.close", close_slowly)
    host = fleet()["sw1"]
    with socket.create_server(("127.0.0.1", 0)) as far, host.forward("127.0.0.1", far.getsockname()[1]) as port:
        with socket.create_connection(("127.0.0.1", port), timeout=120):
            stream, _ = far.accept()
        with stream, contextlib.suppress(ConnectionError):
            time.sleep(0.2)
            stream.sendall(b"late")
            assert stream.recv(1) == b""
    assert host.run("echo up").stdout == "up\n"


def test_the_connection_survives_a_message_that_is_delayed_until_its_channel_has_closed(fleet) -> None:
    host = fleet()["sw1"]
    channel = host.connection().transport.open_session()
    channel.exec_command("head -c 1")
    with channel.lock:
        end_of_input = channel._send_eof()  # the first half of shutdown_write()
        channel.eof_sent = False
    channel.sendall(b"x")
    wait_for("the channel is closed", lambda: (channel.closed, ""), timeout_s=120, first_s=0.01)
    host.run("true")  # after a round trip, sshd has freed the channel
    channel.transport._send_user_message(end_of_input)
    assert host.run("echo up").stdout == "up\n"


def test_a_changed_host_key_is_refused(fleet: Callable[..., Fleet], tmp_path: Path, server: Server) -> None:
    other = host_key(tmp_path)
    with raises(Code.HOST_KEY_CHANGED, "sw1") as caught:
        fleet(host_key=other)["sw1"].run("true")
    assert caught.value.wanted == other
    assert caught.value.seen == server.key
    assert "ssh-keygen -f" in str(caught.value)


def test_a_host_without_a_pinned_key_is_refused(fleet: Callable[..., Fleet]) -> None:
    opened = fleet()
    Cluster("lab").known_hosts.write_text("")
    with raises(Code.HOST_KEY_NOT_PINNED):
        opened["sw1"].run("true")
    Cluster("lab").known_hosts.unlink()
    with raises(Code.HOST_KEY_NOT_PINNED):
        opened["sw1"].run("true")


def test_only_known_hosts_lines_for_the_hosts_address_are_loaded(fleet: Callable[..., Fleet], server: Server) -> None:
    """known_hosts may be large, and a login needs only one line. That line may have been hashed by ssh-keygen -H."""
    host, known = fleet()["sw1"], Cluster("lab").known_hosts
    own, another = f"[127.0.0.1]:{server.port}", "[127.0.0.1]:1"
    for pins in (f"{another} ssh-ed25519 bm8ga2V5\n{own} {server.key}\n", f"{HostKeys.hash_host(own)} {server.key}\n"):
        known.write_text(pins)
        assert host.run("echo in").stdout == "in\n"
        host.close()
    known.write_text(f"{HostKeys.hash_host(another)} {server.key}\n")
    with raises(Code.HOST_KEY_NOT_PINNED):
        host.run("true")


def test_the_operators_fabric_settings_are_ignored(fleet: Callable[..., Fleet], operator: Path) -> None:
    (operator.parent / ".fabric.yaml").write_text(
        "gateway: nowhere.example.com\nconnect_kwargs: {key_filename: /none}\n"
    )
    assert fleet()["sw1"].run("echo in").stdout == "in\n"


def test_a_rejected_key_is_reported(fleet: Callable[..., Fleet], server: Server) -> None:
    opened = fleet()
    server.authorized.write_text("")
    with raises(Code.LOGIN_REFUSED) as caught:
        opened["sw1"].run("true")
    assert "permission denied" in str(caught.value)


@pytest.fixture
def operator(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The operator's ~/.ssh, with a key that is not the cluster's."""
    folder = tmp_path / "operator" / ".ssh"
    folder.mkdir(parents=True, mode=0o700)
    monkeypatch.setenv("HOME", str(folder.parent))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    generate_key(folder / "id_ed25519", "operator")
    return folder


def assert_operator_key_is_not_offered(opened: Fleet, server: Server, operator: Path) -> None:
    """Authorize only the operator's key. A refused login then shows that the key was not offered."""
    server.authorized.write_text((operator / "id_ed25519.pub").read_text())
    with raises(Code.LOGIN_REFUSED, "sw1"):
        opened["sw1"].run("true")


def test_the_operators_ssh_config_is_ignored(fleet: Callable[..., Fleet], operator: Path) -> None:
    (operator / "config").write_text(
        f"Host *\n  Port 1\n  User stranger\n  ProxyCommand touch {operator}/was-used; false\n"
    )
    assert fleet()["sw1"].run("echo $SSH_CONNECTION").stdout.startswith("127.0.0.1 ")
    assert not (operator / "was-used").exists()


def test_the_personal_ssh_keys_of_the_operator_are_not_offered_to_a_node(
    fleet: Callable[..., Fleet], server: Server, operator: Path
) -> None:
    assert_operator_key_is_not_offered(fleet(), server, operator)


def test_the_ssh_agent_of_the_operator_is_not_used(
    fleet: Callable[..., Fleet], server: Server, operator: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Pytest's folder is too long, because a socket path is limited to 107 characters.
    with tempfile.TemporaryDirectory() as short:
        socket_file = f"{short}/agent"
        agent = subprocess.Popen(["ssh-agent", "-D", "-a", socket_file], stdout=subprocess.DEVNULL)
        try:
            until(lambda: Path(socket_file).exists(), why="ssh-agent does not start")
            monkeypatch.setenv("SSH_AUTH_SOCK", socket_file)
            subprocess.run(["ssh-add", "-q", str(operator / "id_ed25519")], check=True, capture_output=True)
            (operator / "id_ed25519").unlink()
            assert_operator_key_is_not_offered(fleet(), server, operator)
        finally:
            agent.terminate()
            agent.wait(60)


def test_a_missing_cluster_key_is_reported(fleet: Callable[..., Fleet]) -> None:
    opened = fleet()
    Cluster("lab").key_file.unlink()
    with raises(Code.KEY_GONE):
        opened["sw1"].run("true")


def test_a_closed_port_is_reported_as_unreachable(fleet: Callable[..., Fleet]) -> None:
    with raises(Code.HOST_UNREACHABLE, "sw1") as caught:
        fleet(port=free_port())["sw1"].run("true")
    assert "swarmbook status PARAMS" in str(caught.value)


def test_a_server_without_a_banner_times_out(fleet: Callable[..., Fleet], monkeypatch: pytest.MonkeyPatch) -> None:
    """The connect, banner and authentication timeouts all apply."""
    import fabric

    given: list[dict[str, Any]] = []
    connect = fabric.Connection

    def recording_connection(*arguments: Any, **options: Any) -> Any:
        given.append(options)
        return connect(*arguments, **options)

    monkeypatch.setattr(fabric, "Connection", recording_connection)
    monkeypatch.setattr(hosts, "_CONNECT_TIMEOUT_S", 0.5)
    with socket.create_server(("127.0.0.1", 0)) as silent, raises(Code.HOST_UNREACHABLE):
        fleet(port=silent.getsockname()[1])["sw1"].run("true")
    bounds = [
        given[0]["connect_timeout"],
        *(given[0]["connect_kwargs"][f"{what}_timeout"] for what in ("banner", "auth")),
    ]
    assert bounds == [0.5, 0.5, 0.5]


def test_a_lost_connection_is_reported_and_then_reopened(fleet: Callable[..., Fleet]) -> None:
    host = fleet()["sw1"]
    host.run("true")
    host.connection().transport.sock.shutdown(socket.SHUT_RDWR)  # simulate a pulled network cable
    with raises(Code.CONNECTION_BROKE, "sw1"):
        host.run("true")
    assert host.run("echo back").stdout == "back\n"


def test_a_fleet_runs_on_all_hosts_and_names_each_failure(fleet: Callable[..., Fleet]) -> None:
    opened = fleet("sw1", "sw2", "sw3")
    assert len(opened) == 3
    assert opened.each(lambda host: host.run(f"echo {host.name}").stdout.strip()) == {
        "sw1": "sw1",
        "sw2": "sw2",
        "sw3": "sw3",
    }
    assert list(opened.each(lambda host: 1, ["sw3", "sw1"])) == ["sw3", "sw1"]
    with pytest.raises(CommandFailed) as caught:
        opened.each(lambda host: host.run(f"[ {host.name} = sw2 ]"))
    assert "sw1" in str(caught.value)
    assert "sw3" in str(caught.value)


# -- without a server --------------------------------------------------------------------------------------------------


def test_logins_use_the_configured_users_of_the_node_and_the_jump_host(
    node: MakeNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Unless a user is passed explicitly, fabric logs in as the local user."""
    asked: list[tuple[str, str, int]] = []

    class Connection:
        def __init__(self, host: str, *, user: str, port: int, **_: object) -> None:
            asked.append((user, host, port))
            raise ZeroDivisionError

    monkeypatch.setattr("fabric.Connection", Connection)
    for jump in (None, Jump(Endpoint("192.0.2.9", 22), "ssh-ed25519 AAAA9", "eve")):
        host = Host(node(user="alice", ssh=Endpoint("192.0.2.7", 2207), jump=jump), Cluster("lab"), Transcript())
        with pytest.raises(ZeroDivisionError):
            host.connection()
    assert asked == [("alice", "192.0.2.7", 2207), ("eve", "192.0.2.9", 22)]


def test_fan_out_finishes_all_calls_and_reports_every_error() -> None:
    done = []

    def work(number: int) -> int:
        time.sleep(0.01 * number)
        done.append(number)
        if number % 2 == 0:
            raise WorldError(f"number {number} is even", where=f"n{number}")
        return number

    with pytest.raises(WorldError, match="number 0 is even") as caught:
        fan_out(work, {f"n{number}": number for number in range(6)})
    assert sorted(done) == list(range(6))
    assert caught.value.where == "n0; also failed: n2, n4"
    assert caught.value.seen == "n2: number 2 is even\nn4: number 4 is even"


def test_fan_out_raises_a_single_error_unchanged() -> None:
    def work(number: int) -> None:
        if number:
            raise WorldError("it is odd", where="n1", seen="one")

    with pytest.raises(WorldError) as caught:
        fan_out(work, {"n0": 0, "n1": 1})
    assert (caught.value.where, caught.value.seen) == ("n1", "one")


@pytest.mark.parametrize("at_once", [16, MAX_CONCURRENT_HOSTS])
def test_fan_out_limits_concurrency_and_keeps_the_order(at_once: int) -> None:
    running, peak, guard, full = 0, 0, threading.Lock(), threading.Barrier(at_once)

    def work(number: int) -> int:
        nonlocal running, peak
        with guard:
            running += 1
            peak = max(peak, running)
        full.wait(60)  # continues only when all workers have arrived
        with guard:
            running -= 1
        return number

    numbers = range(3 * at_once, 0, -1)
    assert list(fan_out(work, {str(n): n for n in numbers}, at_once).values()) == list(numbers)
    assert peak == at_once
    assert fan_out(work, {}) == {}


def test_fan_out_propagates_an_exception_that_is_not_a_swarmbook_error() -> None:
    with pytest.raises(ZeroDivisionError):
        fan_out(lambda n: 1 // n, {"a": 0, "b": 1})


def test_fan_out_propagates_the_first_of_several_unexpected_exceptions() -> None:
    with pytest.raises(ZeroDivisionError):
        fan_out(lambda n: 1 // n, {"a": 0, "b": 0})


def test_removing_hosts_from_a_fleet_closes_only_their_connections(node: MakeNode) -> None:
    fleet = Fleet(Cluster("lab"), [node(name=name) for name in ("sw1", "sw2")], Transcript())
    closed: list[str] = []
    for host in fleet:
        host.close = lambda name=host.name: closed.append(name)  # type: ignore[method-assign,misc]
    fleet.remove_hosts(["sw2", "sw2", "sw9"])
    assert closed == ["sw2"] and [host.name for host in fleet] == ["sw1"] and len(fleet) == 1
    fleet.close()
    assert closed == ["sw2", "sw1"]


def test_a_secret_is_masked_before_output_is_cut(node: MakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """If the output were truncated first, a secret that spans the cut would not be recognized."""
    secret = "s3cr3t-" + "v" * 30
    register(secret)
    host = Host(node(), Cluster("lab"), Transcript())
    monkeypatch.setattr(
        host,
        "connection",
        lambda: dataclasses.make_dataclass("C", ["transport"])(
            type("T", (), {"open_session": lambda self, timeout: None})()
        ),
    )
    text = f"{secret}{'x' * 1480}"
    monkeypatch.setattr(hosts, "execute", lambda channel, **options: Output(1, text, text))
    with pytest.raises(LoginRefused) as refused:
        host.run("false")
    assert "vvvvvv" not in str(refused.value)
    monkeypatch.setattr(hosts.Frame, "extract", lambda self, output: (hosts.LoginStage.ROOT, Output(1, "", text)))
    with pytest.raises(CommandFailed) as caught:
        host.run("false")
    assert "vvvvvv" not in str(caught.value)
    assert "vvvvvv" not in str(host.transcript.since(0))


def test_a_secret_in_a_command_is_masked_before_truncation(node: MakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    register("s3cr3t-value")
    host = Host(node(), Cluster("lab"), Transcript())

    def broken() -> Any:
        raise OSError("gone")

    monkeypatch.setattr(host, "connection", broken)
    with pytest.raises(SwarmbookError) as caught:
        host.run("x" * 195 + "s3cr3t-value")
    assert "s3cr" not in str(caught.value)


def test_generate_key_keeps_an_existing_key(tmp_path: Path) -> None:
    import paramiko

    path = tmp_path / "id_ed25519"
    assert generate_key(path, "me@here")
    assert not generate_key(path, "me@here")
    assert path.stat().st_mode & 0o777 == 0o600
    kind, body, comment = path.with_suffix(".pub").read_text().split()
    assert (kind, comment) == ("ssh-ed25519", "me@here")
    loaded = paramiko.Ed25519Key.from_private_key(io.StringIO(path.read_text()))
    assert loaded.asbytes() == base64.b64decode(body)


def test_concurrent_logins_stay_below_the_servers_max_startups(fleet: Callable[..., Fleet], tmp_path: Path) -> None:
    """A jump host gets one connection per node. This server drops the tenth unauthenticated connection."""
    narrow = Server(tmp_path, MaxStartups="10:100:10")
    try:
        many = fleet(*(f"sw{number}" for number in range(1, 25)), port=narrow.port, host_key=narrow.key)
        narrow.authorized.write_text(Cluster("lab").key_file.with_suffix(".pub").read_text())
        output = many.each(lambda host: host.run(sh("echo @{name}", name=host.name)).stdout.strip())
        assert output == {name: name for name in many.hosts}
    finally:
        narrow.stop()
