"""Which statements count as requests with unknown effects, and which ones a verification sends to a real server."""

import contextlib
import re
import subprocess
from types import SimpleNamespace

import nbformat
import pytest

from swarmbook.base.errors import CellLeftOut
from swarmbook.book.book import Book
from swarmbook.components.galera import query
from swarmbook.model.command import Command
from swarmbook.model.notebooks import added_cells, required_cells
from swarmbook.model.phases import PHASES
from swarmbook.model.results import SentRequest, sent_requests
from swarmbook.net.sql import Connection
from swarmbook.params import Params
from swarmbook.phases import explore
from swarmbook.record.notebooks import step_titles
from swarmbook.ssh.channel import Output
from swarmbook.ssh.hosts import ChangeRefused
from tests.unit.doubles import Fleet
from tests.unit.mariadb import standalone_server

QUERIES = [
    "SELECT * FROM app.t",
    " (select 1) UNION (select 2)",
    "/* size */ -- of t\nSHOW TABLES FROM app",
    "WITH c AS (SELECT 1) SELECT * FROM c",
    "DESC app.t",
    "CHECK TABLE app.t",
    "SET STATEMENT max_statement_time=1 FOR SELECT 1",
]
WRITES = [
    "INSERT INTO app.t VALUES (1)",
    "SELECT app.add_row()",
    "CALL app.write_row()",
    "/*!100000 INSERT INTO app.t */ SELECT 1",
    "SET GLOBAL max_connections = @@max_connections + 1",
    "SET STATEMENT max_statement_time=1 FOR INSERT INTO app.t SELECT 1",
]
STATE = "SELECT COUNT(*) + @@max_connections FROM app.t"


@pytest.fixture(scope="module")
def database():
    with standalone_server() as server:
        server.client(
            "CREATE DATABASE app; CREATE TABLE app.t (n INT);\nDELIMITER //\n"
            "CREATE PROCEDURE app.write_row() INSERT INTO app.t VALUES (1)//\n"
            "CREATE PROCEDURE app.read_rows() SELECT 7 AS n//\n"
            "CREATE FUNCTION app.add_row() RETURNS INT BEGIN CALL app.write_row(); RETURN 1; END//"
        )
        yield server


@pytest.fixture
def book(database, open_book, monkeypatch):
    @contextlib.contextmanager
    def root_cursor(*_):
        with Connection(None, unix_socket=database.socket, user="root", autocommit=True, ssl_disabled=True) as link:
            yield link.cursor()

    monkeypatch.setattr(query, "root_cursor", root_cursor)
    monkeypatch.setattr(query, "find_writer", lambda *_, **__: ["sw1"])
    monkeypatch.setattr(Book, "fleet", Fleet(sw1=SimpleNamespace(name="sw1", ask=lambda *_, **__: ["container"])))
    return open_book("08", ["sw1"], swarm_managers=1)


def needs_server(test):
    return pytest.mark.slow(pytest.mark.needs("mariadbd")(test))


def requests_of(book):
    return [(request.hosts, request.count) for request in sent_requests(book.transcript.since(0))]


@needs_server
@pytest.mark.parametrize("verifying", [False, True])
@pytest.mark.parametrize("statement", QUERIES)
def test_a_query_is_sent_and_not_counted(book, statement, verifying):
    book.checks_only = book.leaves_out_changes = verifying
    assert "rows_affected" not in book.sql(statement)
    assert requests_of(book) == []


@needs_server
@pytest.mark.parametrize("statement", WRITES)
def test_a_writing_statement_takes_effect_once_and_is_counted(book, database, statement):
    before = int(database.client(STATE))
    book.sql(statement)
    assert int(database.client(STATE)) == before + 1
    assert requests_of(book) == [("sw1", 1)]


@needs_server
@pytest.mark.parametrize("statement", [*WRITES, "SELECT 1 INTO OUTFILE 'rows'", "KILL USER root"])
def test_a_verification_leaves_out_a_writing_statement(book, database, statement):
    book.checks_only = book.leaves_out_changes = True
    before = database.client(STATE)
    with pytest.raises(CellLeftOut):
        book.sql(statement)
    assert database.client(STATE) == before
    assert requests_of(book) == []


@needs_server
def test_the_server_enforces_the_declaration_that_a_statement_only_reads(book):
    with pytest.raises(ChangeRefused):
        book.sql("CALL app.write_row()", read_only=True)
    book.checks_only = book.leaves_out_changes = True
    assert book.sql("CALL app.read_rows()", read_only=True).n.tolist() == [7]
    assert requests_of(book) == []


@needs_server
def test_a_statement_in_a_step_is_described_by_the_steps_changes(book):
    with book.transcript.step():
        assert book.sql(WRITES[0]).rows_affected[0] == 1
    assert requests_of(book) == []


def test_a_long_list_of_requests_is_shortened_and_keeps_its_count():
    commands = [Command(host, f"echo {n}", 0, 0.0, unknown_effect=True) for n in range(50) for host in ("sw1", "sw2")]
    requests = sent_requests([Command("sw1", "probe", 0, 0.0), *commands])
    assert requests[0] == SentRequest("sw1, sw2", "echo 0", 2)
    assert (len(requests), sum(request.count for request in requests)) == (11, 100)


def test_no_shipped_notebook_has_a_cell_with_unknown_effects(root):
    assert [cell for phase in PHASES.values() for cell in added_cells(root / "notebooks" / phase.file)] == []


@pytest.fixture(params=["f84af49e", "a168ddad"])
def released_notebooks(request, root, tmp_path):
    archive = subprocess.run(["git", "archive", request.param, "notebooks"], cwd=root, capture_output=True)
    if archive.returncode:
        pytest.skip("the git history is missing; use a full clone, or run: git fetch --unshallow")
    subprocess.run(["tar", "-x"], cwd=tmp_path, input=archive.stdout, check=True)
    return sorted((tmp_path / "notebooks").glob("*.ipynb"))


def test_no_released_notebook_has_a_cell_with_unknown_effects(released_notebooks):
    assert [cell for path in released_notebooks for cell in added_cells(path)] == []


def test_verify_requires_the_opening_and_the_steps_of_a_released_notebook(released_notebooks):
    for path in (path for path in released_notebooks if PHASES[path.name[:2]].only_verifies):
        titles = step_titles(nbformat.read(path, 4))
        opening, *steps = required_cells(path)
        assert "open_book(" in opening.source
        assert [cell.number for cell in steps] == [number for number, title in enumerate(titles, 1) if title]


def test_verify_sends_the_released_commands_without_counting_them(released_notebooks):
    counted = []

    def run(_, *, unknown_effect, **__):
        counted.append(unknown_effect)
        return Output(0, "", "")

    for path in released_notebooks:
        for cell in nbformat.read(path, 4).cells:
            if cell.cell_type == "code" and re.search(r"explore\.show(_member)?\(", cell.source):
                book = Book(path.name[:2], Params())
                book.checks_only = book.leaves_out_changes = True
                book._fleet = Fleet({name: SimpleNamespace(name=name, run=run) for name in book.params.nodes})
                exec(cell.source, {"book": book, "explore": explore})
                assert counted.pop() is False


@pytest.mark.parametrize(
    ("source", "is_unknown"),
    [
        ("book.run('reboot')", True),
        ("book.sql('DROP TABLE t')", True),
        ("!ssh sw1 reboot", True),
        ("ensure(book, 'file', check='false', fix='true')", True),
        ("galera.accounts(book)", True),
        ("class Mine(Step): ...\nMine()(book)", True),
        ("from ops import stop_node; stop_node(book)", True),
        ("import ops; ops.check_members(book)", True),
        ("from ops import galera; galera.members(book)", True),
        ("from ops import *; state(book)", True),
        ("from ops import Stop; Stop('sw1')(book)", True),
        ("from ops import stop_node; explore.table(book, stop_node)", True),
        ("from swarmbook.galera import writer; print(writer(book)); print(book)", False),
        ("import swarmbook; swarmbook.consul.leader(book)", False),
        ("explore.show(book, 'touch x')", True),
        ("explore.show_member(book, command='touch x')", True),
        ("explore.show(book, 'cat /etc/swarmbook/consul/node.json; reboot')", True),
        ("name = 'a_b; reboot'\nexplore.show(book, f'docker service inspect --pretty {name}')", True),
        ("explore.show(book, 'uptime', read_only=True)", False),
        ("book.run('uptime', read_only=True)", False),
        ("book.sql('SELECT 1')", False),
        ("galera.members(book)", False),
        ("galera.check_members(book)", False),
    ],
)
def test_an_added_cell_is_classified_by_its_code(tmp_path, source, is_unknown):
    path = tmp_path / PHASES["08"].file
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source)]), path)
    assert [cell.number for cell in added_cells(path)] == ([1] if is_unknown else [])
