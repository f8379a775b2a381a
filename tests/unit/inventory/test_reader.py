"""Reading hosts from Ansible, Terraform, CSV and SSH files. Errors name the line."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner

from swarmbook.base.errors import UsageError
from swarmbook.cli import main
from swarmbook.inventory import read_hosts
from swarmbook.params import load_params
from swarmbook.state.cluster import Cluster

INI = """\
# our machines
bastion ansible_host=203.0.113.1

[db]
db1 ansible_host=10.0.0.11
DB_2.example.com ansible_port=2222 ansible_user=admin   # an odd one
db[03:04].example.com

[db:vars]
ansible_user=deploy
ansible_ssh_private_key_file=~/.ssh/id_ed25519
ansible_ssh_common_args='-o ProxyJump=ops@203.0.113.1'

[prod:children]
db

[prod:vars]
ansible_user=someone
unrelated="{{ lookup('env', 'X') }}"
"""
YAML = """\
all:
  children:
    prod:
      vars: {ansible_user: someone}
      children:
        db:
          vars:
            ansible_user: deploy
            ansible_ssh_private_key_file: ~/.ssh/id_ed25519
            ansible_ssh_common_args: -o ProxyJump=ops@203.0.113.1
          hosts:
            db1: {ansible_host: 10.0.0.11}
            DB_2.example.com:
              ansible_port: 2222
              ansible_user: admin
            db[03:04].example.com:
  hosts:
    bastion: {ansible_host: 203.0.113.1}
"""
EXPECTED = {
    "provider": "generic",
    "nodes": ["db1", "db-2", "db03", "db04"],
    "hosts": ["db1=deploy@10.0.0.11", "db-2=admin@DB_2.example.com:2222", "db03=deploy@db03.example.com", "db04=deploy@db04.example.com"],
    "ssh_key_file": "~/.ssh/id_ed25519",
    "ssh_jump": "ops@203.0.113.1",
}  # fmt: skip
THREE = {"provider": "generic", "nodes": ["sw1", "sw2", "sw3"]}


def outputs(**values: Any) -> str:
    return json.dumps(
        {name: {"sensitive": False, "type": "x", "value": value} for name, value in values.items()}, indent=2
    )


CASES = {
    "inventory.ini": (INI, "db", EXPECTED),
    "inventory": (INI, "prod", EXPECTED),
    "inventory.yaml": (YAML, "prod", EXPECTED),
    "map.json": (
        outputs(region="fra1", hosts={"sw1": "192.0.2.1", "sw2": "192.0.2.2", "sw3": "2001:db8::3"}),
        "",
        {**THREE, "hosts": ["sw1=192.0.2.1", "sw2=192.0.2.2", "sw3=[2001:db8::3]"]},
    ),
    "objects.json": (
        outputs(labels={"env": "prod"}, servers=[{"name": f"sw{n}", "ipv4_address": f"192.0.2.{n}", "private_ip": f"10.0.0.{n}", "id": 7, "labels": {}} for n in (1, 2, 3)]),
        "",
        {**THREE, "hosts": ["sw1=192.0.2.1", "sw2=192.0.2.2", "sw3=192.0.2.3"], "private_addresses": ["sw1=10.0.0.1", "sw2=10.0.0.2", "sw3=10.0.0.3"]},
    ),
    "hosts.csv": (
        "Name;IP;User\nsw1;192.0.2.1;deploy\nsw2;192.0.2.2;deploy\n\nsw3;192.0.2.3;\n",
        "",
        {**THREE, "hosts": ["sw1=deploy@192.0.2.1", "sw2=deploy@192.0.2.2", "sw3=192.0.2.3"]},
    ),
}  # fmt: skip


def case_of(case: str, file: str) -> object:
    """Mark the cases that run Ansible."""
    if Path(file).suffix in (".csv", ".json"):
        return case
    return pytest.param(case, marks=[pytest.mark.slow, pytest.mark.needs("ansible-inventory")])


@pytest.mark.parametrize("name", [case_of(name, name) for name in CASES])
def test_each_format_gives_the_expected_parameters(name: str, tmp_path: Path) -> None:
    text, only, expected = CASES[name]
    (tmp_path / name).write_text(text)
    assert read_hosts(tmp_path / name, only=only) == expected


def test_an_ssh_config_is_referenced_instead_of_copied(tmp_path: Path) -> None:
    file = tmp_path / "config"
    file.write_text(
        "Host db1 db2\n  User deploy\n  ProxyJump ops@door:2222\nHost door\n  HostName 203.0.113.1\nHost github.com\nHost *\n  Port 22\n"
    )
    assert read_hosts(file, only="db?") == {
        "provider": "generic", "nodes": ["db1", "db2"], "hosts": ["db1=db1", "db2=db2"], "swarm_managers": 1, "ssh_config": str(file),
    }  # fmt: skip
    assert read_hosts(file)["nodes"] == ["db1", "db2", "github"]  # `door` is only a jump host


REFUSED = {
    "a port out of range": ("t.csv", "name,ip,port\na1,10.0.0.1,70000\n", ["line 2:", "70000"]),
    "an address saved as a number": ("t.csv", "name,ip\na1,192168100101\n", ["line 2:", "192168100101", "IPv4"]),
    "an unclosed quote": ("t.csv", 'name,ip,note\na1,10.0.0.1,"old\na2,10.0.0.2,\n', ["line 2:", "quote"]),
    "an extra cell": ("t.csv", "name,ip\na1,10.0.0.1,deploy\n", ["line 2:", "','"]),
    "a repeated column": ("t.csv", "name,ip,IP\na1,10.0.0.1,10.0.0.2\n", ["line 1:", "column ip"]),
    "two jump hosts": ("i.ini", "a1 ansible_ssh_common_args='-J j1,j2'\n", ["[USER@]ADDRESS[:PORT]"]),
    "an encrypted value": ("i.yaml", "db:\n  hosts:\n    a1:\n      ansible_user: !vault x\n", ["ansible_user"]),
    "two Ansible hosts with one node name": ("i.ini", "a1.x\na1.y\n", ["a1.y", "first by a1.x"]),
    "a workbook": ("t.csv", "PK\x03\x04\0", ["UTF-8"]),
    "no address in a table": ("t.csv", "name,address\nsw1,\n", ["line 2:", "sw1", "address"]),
    "no address in an output": ("o.json", outputs(hosts={"sw1": None}), ["line 6:", "sw1", "address"]),
    "a duplicate node name": ("t.csv", "name,address\nDB_1,10.0.0.1\ndb-1,10.0.0.2\n", ["line 3:", "db-1", "line 2"]),
    "a duplicate address": ("t.csv", "name,address\na1,10.0.0.1\na2,10.0.0.1\n", ["line 3:", "a2", "a1"]),
    "an invalid address": ("t.csv", "name,address\na1,$(reboot)\n", ["line 2:", "NAME=[USER@]ADDRESS[:PORT]"]),
    "a connection other than SSH": ("i.ini", "a1 ansible_host=10.0.0.1 ansible_connection=winrm\n", ["winrm"]),
    "a template": ("i.ini", "a1 ansible_host={{ip}}\n", ["{{ip}}", "ansible_host"]),
    "a proxy command": ("i.ini", "a.x\n[all:vars]\nansible_ssh_common_args=-o ProxyCommand=nc\n", ["ProxyCommand=nc", "-J HOST"]),
    "different keys": ("t.csv", "name,address,key\na1,10.0.0.1,k1\na2,10.0.0.2,k2\n", ["line 3:", "a2", "--from ~/.ssh/config"]),
    "not YAML": ("i.yaml", "a: [\n", "line 2: syntax error"),
    "an ambiguous output": ("o.json", outputs(a={"a1": "10.0.0.1"}, b={"b1": "10.0.0.2"}), ["a, b", "--only OUTPUT"]),
    "no output": ("o.json", "{}", ["tofu output -json"]),
    "no columns": ("t.csv", "a1,10.0.0.1\n", ["line 1:", "name,address"]),
    "no hosts": ("i.ini", "# soon\n", ["--format"]),
}  # fmt: skip


@pytest.mark.parametrize("case", [case_of(case, file) for case, (file, *_) in REFUSED.items()])
def test_an_invalid_file_is_refused_with_its_line(case: str, tmp_path: Path) -> None:
    name, text, details = REFUSED[case]
    (tmp_path / name).write_text(text)
    with pytest.raises(UsageError) as caught:
        read_hosts(tmp_path / name)
    assert all(detail in str(caught.value) for detail in (*details, "fix: ")), caught.value


@pytest.mark.slow
@pytest.mark.needs("ansible-inventory")
@pytest.mark.parametrize(
    ("name", "text", "detail"),
    [
        ("i.ini", "[db]\na1\n[bd:vars]\nansible_user=x\n", "[bd:vars]"),
        ("i.ini", "a.x b.x\n", "b.x"),
        ("i.yaml", "plugin: aws_ec2\n", "dynamic inventory"),
    ],
)
def test_ansibles_error_is_shown_with_the_users_path(tmp_path: Path, name: str, text: str, detail: str) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(UsageError) as caught:
        read_hosts(tmp_path / name)
    assert detail in str(caught.value) and str(tmp_path / name) in caught.value.seen


def test_a_table_in_a_legacy_encoding_is_refused(tmp_path: Path) -> None:
    (tmp_path / "t.csv").write_text("name,ip\nköln,192.0.2.1\n", "cp1252")
    with pytest.raises(UsageError, match="line 2: the file is not UTF-8"):
        read_hosts(tmp_path / "t.csv")


def cli(*arguments: str) -> tuple[int, str]:
    done = CliRunner().invoke(main, list(arguments))
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    return done.exit_code, done.output


@pytest.mark.slow
@pytest.mark.needs("ansible-inventory")
def test_the_written_parameter_file_is_valid(home: Path) -> None:
    (home / "inventory.ini").write_text(INI)
    out = home / "shop.yaml"
    code, output = cli("hosts", "--from", str(home / "inventory.ini"), "--only", "db", "--out", str(out))
    assert code == 0 and str(out) in output.splitlines()[-1], "no mistake may be listed after the file name"
    params = load_params(out)
    assert (params.cluster, params.hosts, params.ssh_jump) == ("shop", EXPECTED["hosts"], EXPECTED["ssh_jump"])
    assert cli("hosts", "--from", str(home / "inventory.ini"), "--out", str(out))[0] != 0
    (home / "t.csv").write_text("name,address\nsw1,10.0.0.1\n")
    done = CliRunner().invoke(main, ["hosts", "--from", str(home / "t.csv")])
    assert done.exit_code == 0 and "ssh_key_file" in done.stderr


@pytest.mark.needs("ssh")
def test_the_ansible_export_uses_the_same_ssh_settings_as_swarmbook(cluster: Cluster, home: Path) -> None:
    (home / "lab.yaml").write_text("cluster: lab\nnodes: [sw1, sw2]\nswarm_managers: 1\n")
    code, output = cli("export", str(home / "lab.yaml"), "--as", "ansible")
    assert code == 0
    inventory = yaml.safe_load(output)["all"]
    assert inventory["children"]["managers"]["hosts"] == {"sw1": {}} and set(inventory["hosts"]) == {"sw1", "sw2"}
    arguments = inventory["vars"]["ansible_ssh_common_args"]
    resolved = subprocess.run(
        ["sh", "-c", f"ssh {arguments} -G sw2"], capture_output=True, text=True, check=True
    ).stdout
    sw2 = cluster.nodes[1]
    assert f"hostname {sw2.ssh.host}\n" in resolved and f"port {sw2.ssh.port}\n" in resolved


def test_cloud_init_data_authorizes_the_key_and_contains_no_secret(home: Path) -> None:
    file = home / "own.yaml"
    hosts = "nodes: [a1, b1, c1]\nhosts: [a1=deploy@10.0.0.1, b1=deploy@10.0.0.2, c1=10.0.0.3]\n"
    file.write_text(f"cluster: own\nprovider: generic\n{hosts}ssh_key_file: key\n")
    code, output = cli("export", str(file), "--as", "cloud-init")
    assert code == 2 and "ssh-keygen" in output
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / "key")], check=True)
    code, output = cli("export", str(file), "--as", "cloud-init")
    assert code == 0 and output.startswith("#cloud-config\n") and "PRIVATE" not in output
    data = yaml.safe_load(output)
    public = " ".join((home / "key.pub").read_text().split()[:2])
    default, deploy = data["users"]
    assert default == "default" and deploy["name"] == "deploy" and deploy["sudo"] == "ALL=(ALL) NOPASSWD:ALL"
    assert deploy["ssh_authorized_keys"] == data["ssh_authorized_keys"] == [public] and data["disable_root"] is False
