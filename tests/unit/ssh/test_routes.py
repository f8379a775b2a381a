"""Routes from an SSH configuration, with key files and an agent, tested against real servers and a real ssh-agent."""

import getpass
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.model.node import Identity, Node
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.phases import provision
from swarmbook.providers.generic import provider as generic
from swarmbook.providers.generic.provider import GenericProvider, HostInfo
from swarmbook.render.changes import sentence
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.identities import describe_identity, list_agent_keys, sha256_fingerprint
from swarmbook.ssh.keys import derive_public_key, find_public_key
from swarmbook.ssh.routes import RouteSettings, keys_to_try
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.sshd import Server

pytestmark = pytest.mark.needs("sshd", "ssh-agent")
ME = getpass.getuser()


def create_key(path: Path, passphrase: str = "", kind: str = "ed25519", form: str = "RFC4716") -> Path:
    subprocess.run(["ssh-keygen", "-q", "-a", "1", "-t", kind, "-N", passphrase, "-C", path.name, "-m", form, "-f", path], check=True)  # fmt: skip
    return path


class Agent:
    """A private ssh-agent."""

    def __init__(self, socket: Path) -> None:
        self.socket = socket
        self._process = subprocess.Popen(["ssh-agent", "-D", "-a", str(socket)], stdout=subprocess.PIPE)
        assert self._process.stdout is not None
        self._process.stdout.readline()  # wait until it is listening

    def call(self, *arguments: object, **more: Any) -> None:
        environment = {**os.environ, "SSH_AUTH_SOCK": str(self.socket), "SSH_ASKPASS_REQUIRE": "force", **more}
        subprocess.run(["ssh-add", "-q", *map(str, arguments)], env=environment, check=True, capture_output=True)

    def add(self, key: Path) -> None:
        """Add a key whose passphrase, if it has one, is `secret words`."""
        ask = self.socket.with_name("ask")
        ask.write_text("#!/bin/sh\necho secret words\n")
        ask.chmod(0o755)
        self.call(key, SSH_ASKPASS=str(ask))

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait(60)
        assert self._process.stdout is not None
        self._process.stdout.close()


@pytest.fixture
def agent(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Agent]:
    agent = Agent(tmp_path_factory.mktemp("agent") / "sock")
    monkeypatch.setenv("SSH_AUTH_SOCK", str(agent.socket))
    yield agent
    agent.stop()


@pytest.fixture
def servers(tmp_path: Path, server: Server) -> Iterator[Callable[..., Server]]:
    running: list[Server] = []

    def make(*keys: Path, **settings: Any) -> Server:
        folder = tmp_path / f"sshd{len(running)}"
        folder.mkdir()
        running.append(Server(folder, **settings))
        running[-1].authorized.write_text(
            "".join(f"{find_public_key(key.with_name(key.name + '.pub'))}\n" for key in keys)
        )
        return running[-1]

    yield make
    for each in running:
        each.stop()


@pytest.fixture
def provider(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., GenericProvider]:
    monkeypatch.setenv("HOME", str(tmp_path))
    ask = GenericProvider._read_host_info
    monkeypatch.setattr(
        GenericProvider,
        "_read_host_info",
        lambda self, host, login: (ask(self, host, login), HostInfo("f" * 32, ("127.0.0.1",)))[1],
    )

    def make(config: str = "", **params: Any) -> GenericProvider:
        if config:
            (tmp_path / ".ssh").mkdir(exist_ok=True)
            (tmp_path / ".ssh" / "config").write_text(config)
            params["ssh_config"] = "~/.ssh/config"
        params = {"nodes": ["n1", "n2"], "hosts": ["n1=one", "n2=two"], **params}
        book = Book("01", Params(cluster="lab", provider="generic", **params), cluster=Cluster("lab", tmp_path))
        return GenericProvider(book)

    return make


def entries(*servers: Server, key: object = "", more: str = "") -> str:
    """Return SSH configuration text with Host blocks named `one`, `two` and so on."""
    of = zip(("one", "two", "three"), servers)
    blocks = [f"Host {name}\n HostName 127.0.0.1\n Port {each.port}\n User {ME}\n" for name, each in of]
    return "".join(f"{block} {f'IdentityFile {key}' if key else ''}\n{more}" for block in blocks)


def echo_on_each(nodes: list[Node], cluster: Cluster, known: bool = True) -> list[str]:
    """Run `echo hello` on each node through swarmbook, and through OpenSSH with the generated configuration."""
    cluster.save_nodes(nodes, "generic")
    found = []
    for node in nodes:
        host = Host(node, cluster, Transcript())
        found.append(host.run(sh("echo hello")).stdout)
        host.close()
        by_ssh = ["ssh", "-F", str(cluster.ssh_config), node.name, "echo hello"]
        found.append(
            subprocess.run(by_ssh, capture_output=True, text=True, check=True, stdin=subprocess.DEVNULL).stdout
        )
    return found


@pytest.mark.slow
def test_each_host_uses_its_own_key_through_two_jump_hosts(
    tmp_path: Path, servers: Callable[..., Server], provider: Callable[..., GenericProvider]
) -> None:
    mine, other = create_key(tmp_path / "id mine"), create_key(tmp_path / "other", kind="rsa")
    one, two, far = servers(mine), servers(other), servers(mine)
    config = (
        entries(one, key=f'"{mine}"') + f"Host two\n HostName 127.0.0.1\n Port {two.port}\n User {ME}\n IdentityFile ~/absent\n IdentityFile ~/other\n ProxyJump far\n"
        f"Host far\n HostName 127.0.0.1\n Port {far.port}\n User {ME}\n IdentityFile {tmp_path}/far\n ProxyJump {ME}@one\n"
    )  # fmt: skip
    shutil.copy(mine, tmp_path / "far")
    with_hosts = provider(config)
    nodes = with_hosts.wait(["n1", "n2"])
    assert [node.identity for node in nodes] == [Identity(str(mine)), Identity(str(other))]
    jump = nodes[1].jump
    assert jump is not None and jump.jump is not None and jump.jump.ssh.port == one.port
    cluster = with_hosts._book.cluster
    assert echo_on_each(nodes, cluster) == ["hello\n"] * 4
    assert Cluster("lab", tmp_path).nodes == nodes, "the inventory round-trips"
    assert with_hosts.wait(["n1", "n2"]) == nodes and not cluster.key_file.exists()
    offers = with_hosts.offers(["n1", "n2"])
    assert "one in " in offers[0].what and f"{ME}@127.0.0.1:{two.port}" in offers[1].what and " via " in offers[1].what
    assert any(str(other) in check.seen and "n2" in check.name for check in with_hosts.prerequisites())
    # A jump host's changed host key is refused too.
    far.stop()
    (far.folder / "host_key").unlink()
    (far.folder / "host_key.pub").unlink()
    changed = Server(far.folder)
    try:
        changed.authorized.write_text(derive_public_key(mine))
        (tmp_path / ".ssh" / "config").write_text(config.replace(f"Port {far.port}", f"Port {changed.port}"))
        cluster.known_hosts.write_text(cluster.known_hosts.read_text().replace(f":{far.port} ", f":{changed.port} "))
        inventory = cluster.file.read_text().replace(f'"port": {far.port}', f'"port": {changed.port}')
        cluster.file.write_text(inventory)
        with raises(Code.HOST_KEY_CHANGED):
            provider(config.replace(f"Port {far.port}", f"Port {changed.port}")).wait(["n2"])
    finally:
        changed.stop()


@pytest.mark.slow
def test_agent_keys_are_tried_and_agent_errors_are_explained(
    tmp_path: Path, agent: Agent, servers: Callable[..., Server], provider: Callable[..., GenericProvider]
) -> None:
    keys = [create_key(tmp_path / f"key{number}", "secret words") for number in range(3)]
    for key in keys:
        agent.add(key)
    one, two = servers(keys[2]), servers(keys[1])
    own = provider(ssh_agent="SSH_AUTH_SOCK", hosts=[f"n{n}={ME}@127.0.0.1:{s.port}" for n, s in ((1, one), (2, two))])
    nodes = own.wait(["n1", "n2"])
    assert [node.identity.public.split()[1] for node in nodes] == [find_public_key(keys[n]).split()[1] for n in (2, 1)]
    assert echo_on_each(nodes, own._book.cluster) == ["hello\n"] * 4
    assert own.wait(["n1", "n2"]) == nodes
    log = (one.folder / "log").read_text()
    assert log.count("Accepted publickey") >= 3, "each login uses one connection, however many keys it tries"
    shown = own.prerequisites()[0].seen
    assert all(sha256_fingerprint(find_public_key(key)) in shown for key in keys) and "$SSH_AUTH_SOCK" in shown
    assert not own._book.cluster.key_file.exists(), "no cluster key is generated if none is needed"
    # A configured agent socket overrides the environment.
    os.environ["SSH_AUTH_SOCK"] = "/nonexistent"
    named = provider(ssh_agent=str(agent.socket), hosts=[f"n1={ME}@127.0.0.1:{one.port}"], nodes=["n1"])
    assert echo_on_each(named.wait(["n1"]), named._book.cluster) == ["hello\n"] * 2
    # Remove this key from the agent, then all keys, and then stop the agent.
    agent.call("-d", keys[2])
    host = Host(named._book.cluster.nodes[0], named._book.cluster, Transcript())
    with raises(Code.SSH_AGENT_LACKS_KEY, sha256_fingerprint(find_public_key(keys[2]))):
        host.run(sh("true"))
    with raises(Code.LOGIN_REFUSED, "2 keys", "ssh-copy-id"):
        named.wait(["n1"])
    agent.call("-D")
    with raises(Code.SSH_AGENT_LACKS_KEY, "ssh-add"):
        named.wait(["n1"])
    agent.stop()
    with raises(Code.SSH_AGENT_LACKS_KEY, "ssh-add -l;"):
        named.wait(["n1"])
    assert not named.prerequisites()[0].ok


@pytest.mark.slow
def test_a_passphrase_protected_key_is_used_through_the_agent(
    tmp_path: Path, agent: Agent, servers: Callable[..., Server], provider: Callable[..., GenericProvider]
) -> None:
    locked, other = create_key(tmp_path / "locked", "secret words"), create_key(tmp_path / "other")
    agent.add(other)
    one, two = servers(locked, MaxAuthTries=1), servers(locked, MaxAuthTries=1)
    config = entries(one, two, key=locked, more=" IdentitiesOnly yes\n")
    with raises(Code.SSH_AGENT_LACKS_KEY, f"ssh-add {locked}"):
        provider(config, ssh_agent="SSH_AUTH_SOCK").wait(["n1"])
    with raises(Code.SSH_KEY_UNUSABLE, "ssh_agent: SSH_AUTH_SOCK"):
        provider(config).wait(["n1"])
    agent.add(locked)
    provided = provider(config, ssh_agent="SSH_AUTH_SOCK")
    assert echo_on_each(provided.wait(["n1", "n2"]), provided._book.cluster) == ["hello\n"] * 4
    # ssh_key_file selects one of the agent's keys. Trying them all could exceed the server's limit on login attempts.
    for name in (str(locked), f"{locked}.pub"):
        named = provider(
            ssh_agent="SSH_AUTH_SOCK", ssh_key_file=name, nodes=["n1"], hosts=[f"n1={ME}@127.0.0.1:{one.port}"]
        )
        (node,) = named.wait(["n1"])
        assert describe_identity(node.identity).startswith(f"ssh-ed25519 {sha256_fingerprint(find_public_key(locked))}")
        assert not provision.key(named._book).changes, "the key is not imported"


def test_the_ssh_key_step_shows_which_key_is_used_to_log_in(
    tmp_path: Path, agent: Agent, provider: Callable[..., GenericProvider]
) -> None:
    agent.add(create_key(tmp_path / "mine"))
    book = provider(ssh_agent="SSH_AUTH_SOCK", hosts=["n1=a.example", "n2=b.example"])._book
    shown = provision.key(book)
    assert not shown.changes and "$SSH_AUTH_SOCK" in str(shown.table)
    (adopted, _) = generic.GenericProvider(book).plan(["n1", "n2"], [])
    assert sentence(adopted).endswith("(root@a.example:22)")
    (tmp_path / "plain").write_bytes((tmp_path / "mine").read_bytes())
    book = provider(
        ssh_agent="SSH_AUTH_SOCK", ssh_key_file=str(tmp_path / "plain"), hosts=["n1=a.example", "n2=b.example"]
    )._book
    assert list(provision.key(book).changes) == [Change("here", Action.TAKE_KEY, (str(tmp_path / "plain"),))]


def test_a_missing_agent_or_key_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    with raises(Code.SSH_AGENT_LACKS_KEY, 'eval "$(ssh-agent)"'):
        list_agent_keys("SSH_AUTH_SOCK")
    way = RouteSettings(tmp_path).route("a.example")
    with raises(Code.SSH_KEY_UNUSABLE, "n1"):
        keys_to_try(way, "n1")


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "form"), [("ed25519", "RFC4716"), ("rsa", "RFC4716"), ("ecdsa", "RFC4716"), ("rsa", "PEM")])  # fmt: skip
def test_the_public_key_of_a_passphrase_protected_key_is_found(tmp_path: Path, kind: str, form: str) -> None:
    key = create_key(tmp_path / "key", "secret words", kind, form)
    public = " ".join(key.with_name("key.pub").read_text().split()[:2])
    assert find_public_key(key) == find_public_key(key.with_name("key.pub")) == public
    key.with_name("key.pub").unlink()
    assert find_public_key(key) == (public if form == "RFC4716" else ""), (
        "the PEM format does not expose the public key"
    )
    assert find_public_key(tmp_path / "absent") == ""
