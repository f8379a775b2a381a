"""Each inventory format yields the same hosts as its native tool, and settings that are not imported are reported."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.cli import main
from swarmbook.inventory import read_hosts
from swarmbook.testing.errors import raises

LOGINS = ["a1=ops@192.0.2.1:2200", "a2=ops@192.0.2.2:2200"]
#: Each case has a file name, the file's text, the value of --only, and the expected hosts.
ANSIBLE = {
    "addresses": ("i.ini", "[db]\n192.0.2.1\n192.0.2.2\n", "", ["n192-0-2-1=192.0.2.1", "n192-0-2-2=192.0.2.2"]),
    "short names": ("hosts", "[db]\na1\na2\n", "all", ["a1=a1", "a2=a2"]),
    "a local host in another group": ("i.ini", "[me]\nlocalhost ansible_connection=local\n[db]\na1\n", "db", ["a1=a1"]),
    "ports": ("i.ini", "a[1:2]:2200\n[2001:db8::1]:23\n", "ungrouped", ["a1=a1:2200", "a2=a2:2200", "n2001-db8-1=[2001:db8::1]:23"]),
    "ranges": ("i.ini", "a[:2:2]\nb[09:10]\nc[y:z]\n", "", ["a0=a0", "a2=a2", "b09=b09", "b10=b10", "cy=cy", "cz=cz"]),
    "literals": ("i.ini", "a1\n[all:vars]\nansible_user = 'ops' # us\nansible_port=23 # odd\n", "", ["a1=ops@a1:23"]),
    "quotes": ("i.ini", r"""a1 x="it's \"#\"" ansible_user='o'"p"\s ansible_port=23#c ansible_host=b""", "", ["a1=ops@a1:23"]),
    "priority": ("i.ini", "[a]\na1\n[b]\na1\n[a:vars]\nansible_group_priority=5\nansible_user=x\n[b:vars]\nansible_user=y\n", "b", ["a1=x@a1"]),
    "depth": ("i.ini", "[a]\na1\n[z:children]\na # db\n[a:vars]\nansible_user=x\n[z:vars]\nansible_user=y\nansible_port=23\n", "z", ["a1=x@a1:23"]),
    "merge keys": (
        "i.yaml",
        "db:\n  hosts:\n    a1: &a {ansible_host: 192.0.2.1, ansible_user: ops, ansible_port: 2200}\n"
        "    a2: {ansible_host: 192.0.2.2, <<: [*a, {ansible_user: other}]}\n",
        "", LOGINS,
    ),
    "null": ("i.yml", "db:\n  hosts:\n    a1: {ansible_user: null}\nweb:\n  hosts: b1\n", "", ["a1=a1", "b1=b1"]),
    "JSON": ("i.json", '{"db": {"hosts": {"a1": {"ansible_port": 23, "icon": "\\ud83d\\ude00"}}}}', "", ["a1=a1:23"]),
}  # fmt: skip
ROWS = "a1,192.0.2.1,ops,2200\na2,192.0.2.2,ops,2200\n"
TABLE = f"Name,IP Address,Username,SSH-Port\n{ROWS}"
LISTED = {
    "_meta": {"hostvars": {f"a{n}": {"ansible_host": {"__ansible_unsafe": f"192.0.2.{n}"}} for n in (1, 2)}},
    "all": {"children": ["ungrouped", "db"]},
    "db": {"hosts": ["a1", "a2"], "vars": {"ansible_user": "ops", "ansible_port": 2200}},
}
OTHERS = {
    "column titles": ("t.csv", TABLE, "", LOGINS),
    "a title and empty rows": ("t.csv", f"Server IP list,,,\n,,,\n\n{TABLE},,,\n", "", LOGINS),
    "a declared separator": ("t.csv", f"sep=:\n{TABLE}".replace(",", ":"), "", LOGINS),
    "pipes and capitals": ("t.txt", f"NAME,HOST,USER,PORT\n{ROWS}".replace(",", " | "), "", LOGINS),
    "ansible-inventory --list": ("l.json", json.dumps(LISTED, indent="\t"), "db", LOGINS),
    "no public address": ("o.json", '{"hosts": {"value": {"a1": {"public_ip": "", "IP": "10.0.0.1"}}}}', "", ["a1=10.0.0.1"]),
    "an output with a host named hosts": ("o.json", '{"hosts": {"value": {"hosts": "10.0.0.1"}}}', "", ["hosts=10.0.0.1"]),
}  # fmt: skip


@pytest.mark.parametrize("case", ANSIBLE | OTHERS)
def test_each_format_gives_the_expected_hosts(tmp_path: Path, case: str) -> None:
    name, text, only, expected = (ANSIBLE | OTHERS)[case]
    (tmp_path / name).write_text(text)
    assert read_hosts(tmp_path / name, only=only)["hosts"] == expected


@pytest.mark.long
@pytest.mark.parametrize("case", ANSIBLE)
def test_ansible_and_swarmbook_read_the_same_hosts_from_an_inventory(tmp_path: Path, case: str) -> None:
    name, text, only, expected = ANSIBLE[case]
    (tmp_path / name).write_text(text)
    done = subprocess.run(
        ["ansible-inventory", "-i", name, "--list"],
        cwd=tmp_path,
        env={**os.environ, "HOME": str(tmp_path), "LC_ALL": "C.UTF-8", "ANSIBLE_INVENTORY_UNPARSED_FAILED": "1"},
        input="",
        capture_output=True,
        text=True,
        check=True,
    )
    (tmp_path / "list.json").write_text(done.stdout)
    assert sorted(read_hosts(tmp_path / "list.json", only=only)["hosts"]) == sorted(expected)


@pytest.mark.parametrize(
    ("name", "text", "note"),
    [
        ("t.csv", "name,ip,Rack\na1,10.0.0.1,hidden\n", "ignored: column Rack"),
        ("i.ini", "a1 ansible_password=hidden\n", "ignored: variable ansible_password"),
        ("i.ini", "a1 ansible_ssh_extra_args='-J j1 -l hidden'\n", "ignored: options in ansible_ssh_extra_args"),
        ("o.json", '{"o": {"value": {"a1": {"ip": "10.0.0.1", "key": "hidden"}}}}', "ignored: key key"),
        ("config", "Host=a1\n  Username hidden\n", "ignored: Username"),
        ("i.ini", "a1\n", "ansible-inventory -i"),
    ],
)
def test_skipped_settings_are_reported_without_their_values(tmp_path: Path, name: str, text: str, note: str) -> None:
    (tmp_path / "group_vars").mkdir()
    (tmp_path / name).write_text(text)
    done = CliRunner().invoke(main, ["hosts", "--from", str(tmp_path / name)])
    assert done.exit_code == 0 and note in done.output and "hidden" not in done.output


def test_a_few_hosts_can_be_selected_from_a_large_inventory(tmp_path: Path) -> None:
    file = tmp_path / "i.ini"
    file.write_text("[web]\nw[1:9997]\n[db]\na[1:3]\n")
    assert read_hosts(file, only="db")["nodes"] == ["a1", "a2", "a3"]
    with raises(Code.USAGE, " 100 ", "--only"):
        read_hosts(file)
