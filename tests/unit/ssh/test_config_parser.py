"""Real-world SSH configurations are read as ssh reads them, and unsupported lines are refused with their location."""

import getpass
import subprocess
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.ssh.routes import Route, RouteSettings
from swarmbook.testing.errors import raises
from tests.skips import require_programs

CONFIG = """\
# people's own
Include conf.d/*.conf
Host db1
    HostName 10.0.0.11
    User=deploy
    Port   2222
    IdentityFile ~/.ssh/id_db
Host db2 alias2 !not2
  HostName "10.0.0.12"   # by the door
  identityfile "%d/.ssh/of %n"
  ProxyJump bastion
Host db3
  HostName %h.db.example.com
  ProxyCommand ssh -q -W %h:%p ops@bastion
Host quiet
  HostName 10.0.0.14
  ProxyJump none
  ProxyCommand nc %h %p
Host six
  HostName fd00::6
Host two-hops
  HostName 10.9.9.9
  ProxyJump first.example.com:2200,second
Host second
  HostName 10.9.9.1
  User hop
Host *.example.com
  User web
  IdentitiesOnly yes
Host db? !db3
  User someone
Match host 10.0.0.11 user deploy
  IdentityFile ~/.ssh/id_more
Host odd
  HostName=10.0.0.'15'
  IdentityFile ~/.ssh/a\\ b#c
  IdentityFile "~/.ssh/it's \\"d\\""
Match host shop.example.com
  Port 2023
Match originalhost quiet
  User quietly
Match host elsewhere exec "touch /tmp/never"
  User root
Match all
  IdentityFile ~/.ssh/id_all
Host *
  User last
  Port 2022
"""
INCLUDED = """\
Host bastion
  HostName 203.0.113.1
  Port 2201
  User ops
Host *
  ServerAliveInterval 5
"""
#: An Include inside a Host block applies only to that block's hosts.
IN_A_BLOCK = """\
Host only
  Include conf.d/nested
  Port 4
Host nested
  HostName 10.1.1.1
"""
NESTED = """\
User inner
Host nested
  Port 3
Host only
  HostName 10.2.2.2
"""
NAMES = ["odd", "db1", "db2", "alias2", "not2.example.com", "db3", "quiet", "six", "two-hops", "shop.example.com", "bastion", "Shop.EXAMPLE.com", "10.5.5.5", "only", "nested"]  # fmt: skip


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home directory with a configuration. ssh ignores $HOME, so the includes use absolute paths."""
    monkeypatch.setenv("HOME", str(tmp_path))
    folder = tmp_path / ".ssh"
    (folder / "conf.d").mkdir(parents=True)
    (folder / "conf.d" / "1.conf").write_text(INCLUDED)
    (folder / "conf.d" / "2.conf").write_text(IN_A_BLOCK.replace("conf.d/nested", str(folder / "conf.d" / "nested")))
    (folder / "conf.d" / "nested").write_text(NESTED)
    file = folder / "config"
    file.write_text(CONFIG.replace("conf.d/*", str(folder / "conf.d") + "/*"))
    return file


def settings_for(file: Path) -> RouteSettings:
    return RouteSettings(file.parent, str(file))


@pytest.mark.parametrize("name", NAMES)
def test_the_parsed_ssh_configuration_matches_what_openssh_resolves(config: Path, name: str) -> None:
    require_programs("ssh")
    result = subprocess.run(
        ["ssh", "-G", "-F", str(config), name], capture_output=True, text=True, check=True, stdin=subprocess.DEVNULL
    )
    pairs = [line.partition(" ")[::2] for line in result.stdout.splitlines()]
    effective = dict(reversed(pairs))
    route = settings_for(config).route(name)
    assert (route.login.endpoint.host.lower(), str(route.login.endpoint.port), route.login.user) == (
        effective["hostname"],
        effective["port"],
        effective["user"],
    )
    real = str(Path(f"~{getpass.getuser()}").expanduser())
    named = [v.replace("~", real).replace("%d", real).replace("%n", name) for k, v in pairs if k == "identityfile"]
    assert [each.value.replace(str(config.parents[1]), real) for each in route.files] == named
    assert route.identities_only == (effective.get("identitiesonly") == "yes")
    jumps = effective.get("proxyjump", "none")
    if name == "db3":
        jumps = "ops@bastion"
    assert (route.jump is None) == (jumps == "none")
    assert not Path("/tmp/never").exists()


def hops(route: Route | None) -> list[str]:
    return [] if route is None else [*hops(route.jump), str(route.login)]


def test_jump_hosts_are_resolved_through_their_own_entries(config: Path) -> None:
    routes = settings_for(config).routes(["n1=db2", "n2=two-hops", "n3=db3:23", "n4=me@db1"])
    assert hops(routes["n1"]) == ["ops@203.0.113.1:2201", "someone@10.0.0.12:2022"]
    assert hops(routes["n2"]) == ["web@first.example.com:2200", "hop@10.9.9.1:2022", "last@10.9.9.9:2022"]
    assert hops(routes["n3"]) == ["ops@203.0.113.1:2201", "last@db3.db.example.com:23"]
    assert hops(routes["n4"]) == ["me@10.0.0.11:2222"], "the parameters take precedence"
    assert f"db2 in {config}, line 8" in str(routes["n1"]) and "via ops@203.0.113.1:2201" in str(routes["n1"])
    one = RouteSettings(config.parent, str(config), jump="bastion").routes(["n1=db1", "n2=two-hops"])
    assert all(hops(route)[:-1] == ["ops@203.0.113.1:2201"] for route in one.values())


def test_without_a_configuration_the_parameters_alone_define_the_route(config: Path) -> None:
    routes = RouteSettings(config.parent, key="~/.ssh/key", jump="x@j:24").routes(["n1=db1", "n2=a@[fd00::1]:23"])
    assert [str(route) for route in routes.values()] == ["root@db1:22 via x@j:24", "a@fd00::1:23 via x@j:24"]
    assert [each.value for each in routes["n1"].files] == [str(config.parent / "key")]


#: Each case has the configuration lines to prepend, the host, the expected line number, and a part of the expected
#: message.
UNCLEAR = {
    "Match exec": ('Match exec "test -e /"\n User x', "db1", 2, "Match exec"),
    "Match final": ("Match final\n IdentityFile y", "db1", 2, "`Host db1` block above"),
    "Include in Match exec": ("Match exec true\n Include more", "db1", 2, "Match exec"),
    "unsupported ProxyCommand": (
        "Host db1\n ProxyCommand cloudflared access ssh --hostname %h",
        "db1",
        2,
        "ProxyJump JUMP",
    ),
    "unsupported token": ("Host db1\n IdentityFile ~/.ssh/%C", "db1", 2, "%C"),
    "CanonicalizeHostname": ("CanonicalizeHostname yes", "db1", 1, "CanonicalizeHostname no"),
    "invalid port": ("Port ssh", "db1", 1, "invalid port"),
    "invalid user": ("User EXAMPLE\\me", "db1", 1, "EXAMPLE"),
    "invalid address": ("Host db1\n HostName -oProxyCommand=x", "db1", 2, "unsupported address"),
    "invalid jump host": ("ProxyJump a$b", "db1", 1, "a$b"),
    "jump host loop": ("Host db1\n ProxyJump db9\nHost db9\n ProxyJump db1", "db1", 0, "ProxyJump"),
    "not an option": ("Host db1\n User: x", "db1", 2, "KEYWORD VALUE"),
    "an option without a value": ("Host db1\n User", "db1", 2, "User"),
    "a path with a space": ("IdentityFile ~/my key", "db1", 1, "IdentityFile"),
    "unclosed quote": ('Host "db1\n User x', "db1", 1, "quoted string"),
    "a certificate elsewhere": ("CertificateFile ~/certs/x.pub", "db1", 1, "KEY-cert.pub"),
    "another agent": ("IdentityAgent /run/other.sock", "db1", 1, "ssh_agent: /run/other.sock"),
    "an entry without an address": ("Host nowhere1\n User x", "nowhere1", 1, "HostName"),
    "no entry": ("", "db-1", 0, ": db1"),
    "Include loop": ("Include {config}", "db1", 1, "Include"),
    "unreadable Include": ("Include {folder}", "db1", 1, "included by"),
}


@pytest.mark.parametrize("case", UNCLEAR)
def test_unsupported_settings_are_refused_with_their_line(config: Path, case: str) -> None:
    first, name, number, words = UNCLEAR[case]
    first = first.format(config=config, folder=config.parent / "conf.d")
    config.write_text(f"{first}\n{CONFIG.replace('Include conf.d/*.conf', '')}")
    with raises(Code.SSH_CONFIG_UNCLEAR, words) as caught:
        RouteSettings(config.parent, str(config), agent="SSH_AUTH_SOCK").route(name)
    assert caught.value.next
    assert number == 0 or f"{config}, line {number}" in str(caught.value.where)


def test_an_unsupported_match_block_without_effect_is_ignored(config: Path) -> None:
    config.write_text(
        "Host db1\n HostName 10.0.0.1\n User x\n ProxyJump none\nMatch exec true\n User y\n ProxyCommand z\n ForwardAgent yes\n"
        "Match host other exec true\n IdentityFile a\nMatch !originalhost db* exec true\n IdentityFile b\n"
    )
    route = settings_for(config).route("db1")
    assert hops(route) == ["x@10.0.0.1:22"] and not route.files


def test_a_missing_configuration_is_reported(tmp_path: Path) -> None:
    with raises(Code.SSH_CONFIG_UNCLEAR, "absent", "ssh_config"):
        settings_for(tmp_path / "absent").route("db1")
