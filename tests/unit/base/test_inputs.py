"""Every format accepts the common encodings and line endings, and refuses oversized input in a short message."""

from pathlib import Path

import pytest

from swarmbook.base.errors import UsageError
from swarmbook.cli.init import _convert_walkthrough
from swarmbook.components.galera.settings import settings_of
from swarmbook.inventory import read_hosts
from swarmbook.params import Params, load_params

SAMPLES = {
    "params.yaml": "cluster: shop\nwait_timeout: 60\n",
    "my.cnf": "[mysqld]\nwait_timeout = 60\n",
    "swarm.conf": "sl_domain=shop.example\nnodelist=(a1 a2 a3)\n",
    "i.ini": "[db]\na1 ansible_user=ops\n",
    "i.yaml": "db:\n  hosts:\n    a1: {ansible_user: ops}\n",
    "t.csv": "name,ip\na1,192.0.2.1\n",
    "o.json": '{"hosts":\n  {"value": {"a1": "192.0.2.1"}}}\n',
    "config": "Host a1\n  User ops\n",
}
ALIASES = "  - &a0 [x, x]\n" + "".join(f"  - &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))
CHAIN = "  - &a0 x\n" + "".join(f"  - &a{n + 1} {'[' * 60}*a{n}{']' * 60}\n" for n in range(3))
OVERSIZED = {
    "aliases": ("params.yaml", f"packages:\n{ALIASES}", "packages: more than 5,000 values"),
    "aliases of a long text": ("params.yaml", f"packages: [&a {'x' * 100_000}{', *a' * 9}]", "more than 5,000 values"),
    "nesting": ("params.yaml", f"\n\n\npackages: {'[' * 600}{']' * 600}", "line 4: packages: nested"),
    "nesting through aliases": ("params.yaml", f"packages:\n{CHAIN}", "line 4: packages: nested"),
    "a recursive alias": ("i.yaml", "db: &a\n  children:\n    b: *a\n", "line 3: nested more than 100 levels"),
    "many nodes": ("params.yaml", f"nodes: [{'node, ' * 2000}]", "at most 100 items"),
    "a long number": ("params.yaml", f"wait_timeout: 0x{'f' * 9000}", "line 1: wait_timeout"),
    "aliases in an inventory": ("i.yaml", f"db:\n{ALIASES}", "more than 250,000 values"),
    "nested JSON": ("o.json", '{"a":' * 5000, "nested more than 100 levels"),
    "rows": ("t.csv", "name,ip\n" + "a1,10.0.0.1\n" * 100_000, "line 10002: "),
    "empty rows": ("t.csv", "name,ip" + "\n" * 200_000, "more than 200,000 lines"),
    "hosts in YAML": ("i.yaml", "db:\n  hosts:\n" + "".join(f"    a{n}:\n" for n in range(20_000)), "line 10003: more than 10,000 entries"),
    "SSH hosts": ("config", "".join(f"Host a{n}\n" for n in range(10_001)), "more than 10,000 hosts"),
    "SSH includes": ("config", "Include /dev/null\n" * 1001, "exceed 1,000 files"),
    "doubling variables": ("swarm.conf", "a=xx\n" + "a=$a$a\n" * 60, "line 12: a value is longer than 4,096"),
    "an unclosed array": ("swarm.conf", "\nnodelist=(a1\nsl_cpu=4\n", "line 2: a parenthesis is not closed"),
    **{f"the size of {name}": (name, text + "#" * (4 << 20), " KiB") for name, text in SAMPLES.items()},
}  # fmt: skip


def read(file: Path) -> object:
    if file.name == "params.yaml":
        return load_params(file)
    if file.name == "my.cnf":
        return settings_of(Params(mariadb_settings=[f"file:{file}"]))
    return _convert_walkthrough(file.parent, file) if file.name == "swarm.conf" else read_hosts(file)


RUNS_ANSIBLE = [pytest.mark.slow, pytest.mark.needs("ansible-inventory")]


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=RUNS_ANSIBLE if name in ("i.ini", "i.yaml") else ()) for name in SAMPLES]
)
@pytest.mark.parametrize(("encoding", "newline"), [("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-32", "\r")])
def test_supported_encodings_and_line_endings_are_read(tmp_path: Path, name: str, encoding: str, newline: str) -> None:
    file = tmp_path / name
    file.write_text(SAMPLES[name])
    expected = read(file)
    file.write_text(SAMPLES[name], encoding=encoding, newline=newline)
    assert read(file) == expected


@pytest.mark.parametrize("name", SAMPLES)
def test_utf16_without_a_byte_order_mark_is_refused(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text(SAMPLES[name], encoding="utf-16-le")
    with pytest.raises(UsageError, match="UTF-8"):
        read(tmp_path / name)


@pytest.mark.parametrize("case", OVERSIZED)
def test_oversized_input_is_refused_with_a_short_message(tmp_path: Path, case: str) -> None:
    name, text, words = OVERSIZED[case]
    (tmp_path / name).write_text(text)
    with pytest.raises(UsageError) as caught:
        read(tmp_path / name)
    message = str(caught.value)
    assert words in message and name in message and len(message) < 1000 and caught.value.exit_code == 2


def test_a_truncated_error_list_counts_the_omitted_errors(tmp_path: Path) -> None:
    (tmp_path / "params.yaml").write_text(f"packages: [{'-x, ' * 100}]")
    with pytest.raises(UsageError, match="and 70 more"):
        read(tmp_path / "params.yaml")
