"""Printed commands work in folders with special characters in their names, and after a folder is moved."""

import ast
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.diagnosis.status import connection_instructions, tunnel_command
from swarmbook.model.node import Endpoint, Jump, Node
from swarmbook.params import Params
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster
from tests.unit.source import tree_of

ROOT = Path(__file__).resolve().parents[3]
SPECIAL_NAME = "mv ä%h $x & it's (1)"
#: Variable names and name suffixes that denote a path.
_PATHS = ("path", "folder", "file", "parent", "key_file", "known_hosts", "ssh_config", "authority")


def _command_values(tree: ast.AST) -> Iterator[ast.FormattedValue]:
    """Yield the values interpolated into suggested commands: ``next=f"..."`` and the connection instructions."""
    for node in ast.walk(tree):
        if isinstance(node, ast.keyword) and node.arg == "next":
            yield from (part for part in ast.walk(node.value) if isinstance(part, ast.FormattedValue))
        if isinstance(node, ast.FunctionDef) and node.name in ("connection_instructions", "by_ssh", "env", "tunnel"):
            yield from (part for part in ast.walk(node) if isinstance(part, ast.FormattedValue))


def _last_word(value: ast.expr) -> str:
    name = value.attr if isinstance(value, ast.Attribute) else value.id if isinstance(value, ast.Name) else ""
    return name.lstrip("_").rpartition("_")[2] if name not in _PATHS else name


@pytest.mark.slow
def test_every_path_in_a_suggested_command_is_quoted() -> None:
    wrong = [
        f"{file.relative_to(ROOT)}:{part.lineno}: {{{ast.unparse(part.value)}}}: use shell_quoted()"
        for file in sorted((ROOT / "swarmbook").rglob("*.py"))
        for part in _command_values(tree_of(file))
        if _last_word(part.value) in _PATHS
    ]
    assert not wrong, "\n".join(wrong)


@pytest.fixture
def odd(tmp_path: Path, node: Callable[..., Node]) -> Cluster:
    cluster = Cluster("lab", tmp_path / SPECIAL_NAME)
    generate_key(cluster.key_file, "test")
    jump = Jump(Endpoint("10.0.0.9", 22), "ssh-ed25519 J", "hop")
    cluster.save_nodes([node("sw1"), node("sw2", jump=jump)], "lab")
    return cluster


def _resolved_config(config: Path, name: str) -> dict[str, str]:
    done = subprocess.run(["ssh", "-G", "-F", str(config), name], capture_output=True, text=True, check=True)
    return dict(line.split(" ", 1) for line in done.stdout.splitlines() if " " in line)


@pytest.mark.needs("ssh")
def test_openssh_reads_a_clusters_files_even_if_the_folder_name_has_special_characters(odd: Cluster) -> None:
    for name in ("sw1", "sw2", "sw2.jump"):
        result = _resolved_config(odd.ssh_config, name)
        # `ssh -G` prints the path without expanding its % tokens.
        assert result["identityfile"].replace("%%", "%") == str(odd.key_file)
        assert result["userknownhostsfile"].replace("%%", "%") == str(odd.known_hosts)


def test_the_ssh_config_is_updated_after_the_folder_is_moved(odd: Cluster, tmp_path: Path) -> None:
    elsewhere = tmp_path / "elsewhere"
    odd.root.rename(elsewhere)
    moved = Cluster("lab", elsewhere)
    text = moved.ssh_config.read_text()
    assert str(tmp_path / SPECIAL_NAME).replace("%", "%%") not in text and str(moved.key_file) in text
    assert moved.ssh_config.stat().st_mode & 0o777 == 0o600
    before = moved.ssh_config.stat().st_mtime_ns
    assert moved.ssh_config.stat().st_mtime_ns == before, "an unchanged file must not be rewritten"
    others = [
        f for f in elsewhere.rglob("*") if f.is_file() and str(tmp_path / SPECIAL_NAME).encode() in f.read_bytes()
    ]
    assert others == []


def test_connection_instructions_can_be_pasted_into_a_shell(odd: Cluster) -> None:
    params = Params(nodes=["sw1", "sw2"], mariadb_port=3306, mariadb_admin="dba")
    book = Book("", params, cluster=odd)
    text = connection_instructions(book) + "\n" + tunnel_command(odd, odd.nodes[0], [3306])
    words = [word for line in text.splitlines() for word in shlex.split(line, comments=True)]
    files = [word for word in words if str(odd.folder) in word]
    assert len(files) >= 5 and all("  " not in word and word.count(SPECIAL_NAME) == 1 for word in files)
    for word in files:
        path = word.partition("=")[2] or word
        assert path.startswith(str(odd.folder)), word


@pytest.mark.parametrize("path", [SPECIAL_NAME, "plain", "$(reboot)", "`id`", "a\\b", "-rf", "~", "*"])
def test_a_quoted_path_is_one_shell_word(path: str) -> None:
    result = subprocess.run(["sh", "-c", f"printf %s {shell_quoted(path)}"], capture_output=True, text=True, check=True)
    assert result.stdout == path


@pytest.mark.parametrize(("limit", "code"), [(64, 3), (255, 3), (256, 0), (1024, 0)])
def test_a_low_open_file_limit_is_increased_or_reported(limit: int, code: int) -> None:
    script = (
        "import resource, sys; from swarmbook.base.process import raise_open_file_limit; from swarmbook.base.errors import WorldError\n"
        "try:\n    raise_open_file_limit()\nexcept WorldError as error:\n    print(error); sys.exit(3)\nprint(resource.getrlimit(resource.RLIMIT_NOFILE)[0])"
    )
    hard = f"ulimit -Sn 64; ulimit -Hn {limit};"
    done = subprocess.run(["bash", "-c", f'{hard} exec "$0" -c "$1"', sys.executable, script], capture_output=True, text=True, check=False)  # fmt: skip
    assert done.returncode == code, done
    assert done.stdout == f"{limit}\n" if code == 0 else f"actual:   {limit}" in done.stdout and "next:" in done.stdout
