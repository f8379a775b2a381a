"""A generated file leaves what it leaves with the stock client, also if it fails half-way, or it changes nothing.

Set SWARMBOOK_GENERATED_FILES and SWARMBOOK_GENERATED_SEED to try more files.
"""

# ruff: noqa: F811

import contextlib
import os
import random
import subprocess
from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.cli import sql as sql_command
from swarmbook.components.galera.client import Client
from swarmbook.phases.migrate import import_method, stock_client
from swarmbook.phases.migrate.dump import DumpContents, read_dump
from swarmbook.testing.errors import raises

from .alter_bench import bench, servers  # noqa: F401

pytestmark = pytest.mark.slow
FILE_COUNT = int(os.environ.get("SWARMBOOK_GENERATED_FILES", "10"))
SEED = int(os.environ.get("SWARMBOOK_GENERATED_SEED", "1"))
TABLES = """SET foreign_key_checks = 0; DROP DATABASE IF EXISTS swarmbook; CREATE OR REPLACE DATABASE app; USE app;
CREATE TABLE account (id INT PRIMARY KEY, balance INT CHECK (balance < 1000));
CREATE TABLE note (id INT AUTO_INCREMENT PRIMARY KEY, account INT REFERENCES account (id) ON DELETE CASCADE, body TEXT);
INSERT INTO account VALUES (1, 80), (2, 80), (3, 80); INSERT INTO note VALUES (1, 3, 'old');"""
STATE = """USE app; SELECT * FROM account; SELECT account, HEX(body) FROM note ORDER BY id; SHOW TABLES;
SELECT @@collation_database; SELECT name, HEX(body) FROM mysql.proc WHERE db = 'app' ORDER BY name"""
#: The forms of statements. ``{n}`` is unique in a file.
CHANGES = [
    "UPDATE account SET balance = balance + {n} WHERE id = 1;",
    "update account\nSET balance = balance - 1; -- it's done",
    "INSERT INTO account VALUES (10 + {n}, @n);",
    "INSERT INTO note (account, body) VALUES (1, 'a;{break}-- b{break}DELIMITER //{break}use it{break}');",
    'INSERT INTO note (account, body) /* \' */ VALUES (2, "c\\"{break}/* d */");',
    "DELETE FROM account WHERE id = 3;",
]
SESSION_STATEMENTS = [
    "SET @n = {n};",
    "SELECT SUM(balance) % 100 INTO @n FROM account;",
    "/* a\nb */\nUSE app",
    "-----",
]
DEFINITIONS = [
    "CREATE TABLE t{n} (id INT PRIMARY KEY);",
    "ALTER DATABASE app COLLATE utf8mb4_bin;",
    "/* p */\nDELIMITER //\nCREATE PROCEDURE p{n}() BEGIN /* kept */ SELECT 'a{break}b'; -- too\nEND//\nDELIMITER ;",
]
FAILURES = [
    "UPDATE account SET balance = 400 * id;",
    "INSERT INTO account VALUES (1, 0);",
    "INSERT INTO note (account) VALUES (999);",
]
TRANSACTIONS = [
    ("BEGIN;", "COMMIT;"),
    ("START TRANSACTION;", "COMMIT WORK;"),
    ("BEGIN;", "BEGIN;"),
    ("SET autocommit = 0;", "COMMIT;"),
    ("SET autocommit = OFF;", "SET autocommit = 1;"),
    ("SET @old = @@autocommit, @@AUTOCOMMIT = 0;", "COMMIT; SET AUTOCOMMIT = @old;"),
]
RARE_STATEMENTS = ["ROLLBACK;", "SET @n = ROW_COUNT();", "COMMIT AND CHAIN;", "BEGIN;"]
#: A file that uses none of these forms must not be refused.
REFUSABLE = ("ROLLBACK", "ROW_COUNT", "CHAIN")


def generate(rng):
    """Return a file, and the same statements in a form that the stock client passes on unchanged."""
    forms = ["-- phpMyAdmin SQL Dump"] if (is_export := rng.random() < 0.2) else []
    for _ in range(rng.randint(2, 3)):
        body = rng.choices([*CHANGES, *CHANGES, *SESSION_STATEMENTS, *DEFINITIONS], k=rng.randint(1, 3))
        if rng.random() < 0.25:
            body.append(rng.choice(FAILURES))
        if rng.random() < 0.05:
            body.append(rng.choice(RARE_STATEMENTS))
        begin, end = rng.choice(TRANSACTIONS) if rng.random() < 0.6 else ("", "")
        forms += [begin, rng.choice(CHANGES), *body, end]
    text = "".join(form.replace("{n}", str(number)) + "\n" for number, form in enumerate([*forms, "COMMIT;"]))
    with_lf = text.replace("{break}", "\n")
    # The client removes one carriage return from each line end.
    variants = [(with_lf, with_lf), (text.replace("{break}", "\r\n"), text.replace("{break}", "\r\r\n"))]
    if not is_export:
        variants.append((with_lf.replace("\n", "\r\n"), with_lf))
    file, reference = rng.choice(variants)
    # With --comments, the client misreads these comments.
    for comment in ("/* a\nb */", "/* p */", "-----"):
        reference = reference.replace(comment, "")
    return file, reference


def run_client(server, script, *options):
    command = ["mariadb", "--no-defaults", f"--socket={server.socket}", *options, "--user=root", "--database=app"]
    return subprocess.run(command, input=script, capture_output=True, check=False).returncode == 0


def by_alter(bench, script):
    bench.alter(script)
    return True


def by_direct_load(bench, script):
    return all(check.ok for check in bench.load(script))


def by_temporary_server(bench, script):
    """Run the client as an import does, but on the server that stands for the cluster."""
    (file := bench.folder / "dump.sql").write_text(script)
    contents = DumpContents()
    statements = list(read_dump(file, "app", contents))
    is_export = contents.origin.exported
    options = [*stock_client._CLIENT_OPTIONS, *(stock_client._EXPORT_OPTIONS if is_export else ())]
    sent = b"".join(stock_client._client_input(statements, {"app"}, is_export=is_export))
    return run_client(bench.cluster, sent, *options)


def by_sql(bench, script):
    """Run the client with the options and the input of `swarmbook sql`."""
    client = Mock(_password="", _book=bench.book)
    client.run = lambda *arguments, **options: Client.run(client, *arguments, **options)
    client._command.return_value = ["mariadb"]
    client._host.run.return_value = Mock(exit=0, stderr="")
    with pytest.MonkeyPatch.context() as patch, contextlib.suppress(SystemExit):
        patch.setattr("swarmbook.components.galera.client.CommandStreams", streams := Mock())
        sql_command._print_text(client, script.encode())
    return run_client(bench.cluster, streams.call_args.args[0][-1], *client._command.call_args.args)


@pytest.mark.parametrize("seed", range(SEED, SEED + FILE_COUNT))
def test_a_generated_file_has_the_result_of_the_stock_client(bench, seed):
    script, reference = generate(random.Random(seed))
    bench.reference.client(TABLES)
    unchanged = bench.reference.client(STATE)
    succeeds = run_client(bench.reference, reference.encode(), "--comments")
    expected = bench.reference.client(STATE)
    for run in (by_alter, by_direct_load, by_temporary_server, by_sql):
        bench.cluster.client(TABLES)
        try:
            has_succeeded = run(bench, script)
        except UsageError:
            assert any(word in script for word in REFUSABLE), (run.__name__, script)
            assert bench.cluster.client(STATE) == unchanged
            continue
        except WorldError:
            has_succeeded = False
        assert (has_succeeded, bench.cluster.client(STATE)) == (succeeds, expected), (run.__name__, script)


@pytest.mark.parametrize("run", [by_alter, by_direct_load])
@pytest.mark.parametrize("failure", [FAILURES[0], "SELECT (SELECT id FROM account);"])
def test_a_failed_transaction_changes_nothing(bench, run, failure):
    bench.cluster.client(TABLES)
    with pytest.raises(WorldError):
        run(bench, f"BEGIN; UPDATE account SET balance = 30 WHERE id = 1; {failure} COMMIT;")
    assert bench.sql("SELECT balance FROM account").split() == ["80", "80", "80"]


@pytest.mark.parametrize("run", [by_alter, by_direct_load, by_temporary_server, by_sql])
def test_a_carriage_return_and_the_comment_of_a_routine_are_kept(bench, run):
    bench.cluster.client(TABLES)
    assert run(bench, f"UPDATE note SET body = 'a\r\nb';\n{DEFINITIONS[2].format(n=1, **{'break': ''})}")
    assert bench.sql("SELECT HEX(body) FROM note") == "610D0A62"
    assert "/* kept */" in bench.sql("SHOW CREATE PROCEDURE p1")


@pytest.mark.parametrize("run", [by_direct_load, by_temporary_server])
def test_a_delete_after_an_export_cascades(bench, run):
    bench.cluster.client(TABLES)
    assert run(bench, "-- phpMyAdmin SQL Dump\nDELETE FROM account WHERE id = 3;")
    assert bench.sql("SELECT COUNT(*) FROM note") == "0"


@pytest.mark.parametrize(
    ("script", "word"),
    [
        ("DELETE FROM note; INSERT INTO account VALUES (9, ROW_COUNT());", "ROW_COUNT"),
        ("DELETE FROM note; BEGIN; DELETE FROM account;", "COMMIT"),
        (f"BEGIN; DELETE FROM note; {'UPDATE account SET balance = 0;' * 9} COMMIT;", "too large"),
    ],
)
def test_a_direct_load_refuses_what_would_have_another_result(bench, monkeypatch, script, word):
    monkeypatch.setattr(import_method, "_MAX_TRANSACTION_BYTES", 200)
    bench.cluster.client(TABLES)
    with raises(Code.DUMP_INVALID, word):
        bench.load(script)
    assert bench.sql("SELECT COUNT(*) FROM note") == "1"


def test_the_transaction_of_an_export_has_no_size_limit_if_its_table_is_new(bench, monkeypatch):
    monkeypatch.setattr(import_method, "_MAX_TRANSACTION_BYTES", 1)
    bench.load("-- Adminer 4\nCREATE TABLE t (n INT PRIMARY KEY); BEGIN; INSERT INTO t VALUES (1); COMMIT;")
    assert bench.sql("SELECT n FROM t") == "1"


def test_a_failed_direct_load_does_not_commit_a_changed_value(bench):
    bench.cluster.client(TABLES)
    with pytest.raises(WorldError):
        bench.load(f"SET sql_mode = ''; INSERT INTO account VALUES (9, '1x'); {FAILURES[1]}")
    assert bench.sql("SELECT COUNT(*) FROM account") == "3"


def test_events_are_imported_disabled_with_the_statements_that_enable_them(bench):
    checks = bench.load(
        """CREATE EVENT do ON SCHEDULE EVERY 1 DAY DO DO 1;
        /*!50106 CREATE*/ /*!50117 DEFINER=`root`@`localhost`*/ /*!50106 EVENT `it's` ON SCHEDULE EVERY 1 DAY
          ON COMPLETION NOT PRESERVE ENABLE DO DO 'ENABLE' */;
        CREATE EVENT noted ON SCHEDULE AT NOW() + INTERVAL 1 DAY -- enable
          COMMENT 'do' DO DO 1;
        CREATE EVENT stopped ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1;"""
    )
    events = "SELECT STATUS, DEFINER FROM information_schema.EVENTS ORDER BY EVENT_NAME"
    assert bench.sql(events).split() == ["DISABLED", "app@%"] * 4
    bench.sql("".join(check.seen.partition("as root: ")[2] for check in checks))
    assert bench.sql(events).split() == [*["ENABLED", "app@%"] * 3, "DISABLED", "app@%"]
