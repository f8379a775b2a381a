"""Each inventory format yields the same hosts as its native tool, and settings that are not imported are reported."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.cli import main
from swarmbook.inventory import read_hosts
from swarmbook.testing.errors import raises

RUNS_ANSIBLE = [pytest.mark.slow, pytest.mark.needs("ansible-inventory")]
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
LOGIN = {"ansible_user": "ops", "ansible_port": 2200}
LISTED = {
    "_meta": {"hostvars": {f"a{n}": {"ansible_host": {"__ansible_unsafe": f"192.0.2.{n}"}, **LOGIN} for n in (1, 2)}},
    "all": {"children": ["ungrouped", "db"]},
    "db": {"hosts": ["a1", "a2"]},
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


@pytest.mark.parametrize("case", [*(pytest.param(case, marks=RUNS_ANSIBLE) for case in ANSIBLE), *OTHERS])
def test_each_format_gives_the_expected_hosts(tmp_path: Path, case: str) -> None:
    name, text, only, expected = (ANSIBLE | OTHERS)[case]
    (tmp_path / name).write_text(text)
    assert read_hosts(tmp_path / name, only=only)["hosts"] == expected


@pytest.mark.slow
@pytest.mark.needs("ansible-inventory")
def test_group_vars_and_host_vars_are_applied(tmp_path: Path) -> None:
    files = {
        "hosts": "[db]\na1\na2\n[db:vars]\nansible_user=overridden\n",
        "group_vars/db.yml": "ansible_user: ops\nansible_port: 2200\n",
        "host_vars/a1.yml": "ansible_host: 192.0.2.1\n",
        "host_vars/a2/main.yml": "ansible_host: 192.0.2.2\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert read_hosts(tmp_path / "hosts")["hosts"] == LOGINS


def test_an_inventory_needs_ansible_but_its_saved_list_does_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "i.ini").write_text("a1\n")
    with raises(Code.USAGE, "install ansible-core"):
        read_hosts(tmp_path / "i.ini")
    (tmp_path / "l.json").write_text(json.dumps(LISTED))
    assert read_hosts(tmp_path / "l.json")["hosts"] == LOGINS


def test_a_list_whose_group_variables_are_not_applied_is_refused(tmp_path: Path) -> None:
    (tmp_path / "l.json").write_text(json.dumps({**LISTED, "db": {"hosts": ["a1"], "vars": LOGIN}}))
    with raises(Code.USAGE, "without --export"):
        read_hosts(tmp_path / "l.json")


@pytest.mark.parametrize(
    ("name", "text", "note"),
    [
        ("t.csv", "name,ip,Rack\na1,10.0.0.1,hidden\n", "ignored: column Rack"),
        pytest.param("i.ini", "a1 ansible_password=hidden\n", "ignored: variable ansible_password", marks=RUNS_ANSIBLE),
        pytest.param(
            "i.ini",
            "a1 ansible_ssh_extra_args='-J j1 -l hidden'\n",
            "ignored: options in ansible_ssh_extra_args",
            marks=RUNS_ANSIBLE,
        ),
        ("o.json", '{"o": {"value": {"a1": {"ip": "10.0.0.1", "key": "hidden"}}}}', "ignored: key key"),
        ("config", "Host=a1\n  Username hidden\n", "ignored: Username"),
    ],
)
def test_skipped_settings_are_reported_without_their_values(tmp_path: Path, name: str, text: str, note: str) -> None:
    (tmp_path / name).write_text(text)
    done = CliRunner().invoke(main, ["hosts", "--from", str(tmp_path / name)])
    assert done.exit_code == 0 and note in done.output and "hidden" not in done.output


def test_a_few_hosts_can_be_selected_from_a_large_inventory(tmp_path: Path) -> None:
    file = tmp_path / "l.json"
    groups = {"web": {"hosts": [f"w{n}" for n in range(9997)]}, "db": {"hosts": ["a1", "a2", "a3"]}}
    file.write_text(json.dumps({"_meta": {"hostvars": {}}, **groups}))
    assert read_hosts(file, only="db")["nodes"] == ["a1", "a2", "a3"]
    with raises(Code.USAGE, " 100 ", "--only"):
        read_hosts(file)
