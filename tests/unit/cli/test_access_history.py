"""The history shows who used a command that gives direct access."""

import contextlib
import json
import os
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from swarmbook.base.sql_text import outline
from swarmbook.cli import main
from swarmbook.model.node import Endpoint, Node
from swarmbook.record.journal import Journal
from swarmbook.state.cluster import Cluster


@pytest.fixture(autouse=True)
def shop(home, monkeypatch):
    """A cluster whose commands reach no host."""
    monkeypatch.chdir(home)
    monkeypatch.setenv("SUDO_USER", "ann")
    monkeypatch.setattr(os, "execvp", lambda program, words: None)
    shop = Cluster("shop")
    shop.save_nodes([Node("sw1", "", "192.0.2.1", "192.0.2.1", Endpoint("192.0.2.1", 22), "ssh-ed25519 AAAA")], "lab")
    Path("shop.yaml").write_text("cluster: shop\n")
    client = SimpleNamespace(run=lambda *_, table: SimpleNamespace(exit=0, stderr=""))
    book = contextlib.nullcontext(SimpleNamespace(cluster=shop))
    monkeypatch.setattr("swarmbook.cli.sql.Client", lambda book, member, root: client)
    monkeypatch.setattr("swarmbook.cli.sql.open_book_on_responding_nodes", lambda params: book)
    return shop


def swarmbook(*arguments):
    result = CliRunner().invoke(main, arguments)
    assert result.exit_code == 0, result.output
    return result.output


def history(*options):
    return [(row["operator"], row["changed"]) for row in json.loads(swarmbook("history", "--json", *options))]


def test_each_command_has_a_row():
    assert len(swarmbook("history").splitlines()) == 1
    swarmbook("sql", "shop.yaml", "SELECT 1")
    swarmbook("sql", "shop.yaml", "--root", "DROP TABLE shop.t")
    swarmbook("ssh", "--sudo", "sw1", "docker", "ps")
    swarmbook("scp", "sw1:/etc/hosts", "my hosts")
    commands = ["sql --root DROP TABLE shop.t", "ssh --sudo sw1 docker ps", "scp sw1:/etc/hosts 'my hosts'"]
    assert history() == [(f"ann@{socket.gethostname()}", command) for command in commands]
    assert history("--until", "2020-01") == []
    assert all(command in swarmbook("history", "--out", "history.html") for command in commands)
    assert "0 runs, 0 not verified" in Path("history.html").read_text()


@pytest.mark.parametrize(
    "command",
    [
        "mariadb -uann -pzebra123",
        "MYSQL_PWD=zebra123 mariadb",
        "tool --api-token zebra123 --db-password='a zebra123'",
        "curl https://ann:zebra123@example.com/",
        """mariadb -e "CREATE USER ann IDENTIFIED BY 'zebra123'" """,
        "echo SECRET",
    ],
)
def test_the_log_has_no_secret(shop, command):
    secret = shop.secret("galera-password").reveal()
    swarmbook("ssh", "sw1", command.replace("SECRET", secret))
    log = Journal(shop.root, "shop").access_log.read_text()
    assert "********" in log and "zebra" not in log and secret not in log


@pytest.mark.parametrize(
    "first",
    [
        "CREATE USER ann IDENTIFIED BY 'a;zebra'",
        "CREATE USER ann IDENTIFIED BY zebra",
        "SET @p = 'zebra' -- zebra;\n",
        "INSERT INTO t VALUES ('zebra')",
    ],
)
def test_a_masked_statement_does_not_hide_the_next(first):
    text = outline(f"{first}; DROP TABLE t".encode())
    assert "zebra" not in text and text.endswith("; DROP TABLE t")


def test_a_long_script_is_marked_as_incomplete():
    assert outline(b"DELETE FROM t WHERE id = 1;" * 10_000).endswith("... (270,000 bytes in all)")


def test_a_log_that_cannot_be_written_does_not_block_access(shop):
    Journal(shop.root, "shop").access_log.mkdir(parents=True)
    assert "not recorded in the history" in swarmbook("ssh", "sw1", "true")
