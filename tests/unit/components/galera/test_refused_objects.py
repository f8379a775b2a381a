"""`verify` names the existing objects that the members would refuse, and an upgrade leaves their statements allowed."""

from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.galera import members, refused_objects
from swarmbook.components.galera.refused_objects import TimeColumn, check_programs, check_time_columns
from swarmbook.components.galera.settings import settings_of
from swarmbook.components.galera.stack import REFUSALS_LABEL, build_stack
from swarmbook.docker.types import Service
from swarmbook.model.checks import equal
from swarmbook.params import Params
from swarmbook.phases.galera.deferral import find_deferral
from swarmbook.phases.galera.tables import Table
from swarmbook.phases.galera.verify import _table_with_next_commands
from swarmbook.testing.errors import raises
from tests.unit.mariadb import standalone_server

PROGRAMS = {
    "replaces": "CREATE OR REPLACE TABLE report AS\n SELECT 1",
    "memory": "EXECUTE IMMEDIATE 'create table if not exists app.hits (n INT) engine = ''MEMORY'''",
    "revokes": "DELETE FROM `mysql`.`db`",
    "temporary": "CREATE OR REPLACE TEMPORARY TABLE t ENGINE = MEMORY SELECT 1",
    "listed": "CREATE TABLE IF NOT EXISTS `app`.`cache` (n INT) ENGINE = MEMORY",
    "separate": "BEGIN CREATE OR REPLACE TABLE t (n INT); SELECT * FROM mysql.db; END",
}
TABLES = """CREATE TABLE zoned (id INT PRIMARY KEY, day DATE AS (DATE(`a``t`)) STORED, `A``t` TIMESTAMP NULL, d DATETIME,
  v INT AS (HOUR(`a``t`)), through INT AS (v + 1) STORED, converted TIMESTAMP AS (d) STORED,
  seconds BIGINT AS (UNIX_TIMESTAMP(d)) STORED);
CREATE TABLE keyless (at TIMESTAMP NULL, day DATE AS (DATE(at)), KEY (day));
CREATE TABLE safe (id INT PRIMARY KEY, seconds BIGINT AS (UNIX_TIMESTAMP(at)) STORED,
  at TIMESTAMP NULL, d DATETIME, day DATE AS (DATE(d)) STORED, is_set INT AS (at IS NOT NULL) STORED,
  v INT AS (HOUR(at)), s TIMESTAMP(6) AS ROW START, e TIMESTAMP(6) AS ROW END, PERIOD FOR SYSTEM_TIME (s, e))
  WITH SYSTEM VERSIONING"""


@pytest.fixture(scope="module")
def server():
    with standalone_server() as running, running.session() as session:
        running.client(f"CREATE DATABASE app; USE app; {TABLES}")
        for name, body in PROGRAMS.items():
            session.rows(f"CREATE PROCEDURE app.{name}() {body}")
        yield running


@pytest.fixture
def probes(server, monkeypatch):
    """Make each probe of the module return its answer from the server."""

    def answer(service, query, row):
        lines = [line.replace("\\\\", "\\") for line in server.client(query).splitlines()]
        return members.query_probe(service, query, row).read({"rows": [*lines, "whole"]})

    monkeypatch.setattr(refused_objects, "query_probe", answer)
    return refused_objects


@pytest.mark.slow
def test_only_the_programs_with_a_refused_statement_are_named(probes):
    check = check_programs(probes.refused_programs_probe("galera_sw1", ["app.cache"]))
    assert check.seen == "procedure app.memory, procedure app.replaces, procedure app.revokes"
    assert check.code is Code.REFUSED_PROGRAM
    assert "procedure app.listed" in probes.refused_programs_probe("galera_sw1", [])


@pytest.mark.slow
def test_only_the_unsafe_columns_that_depend_on_the_time_zone_are_named(probes):
    check = check_time_columns(probes.time_columns_probe("galera_sw1"))
    assert check.seen == "app.keyless.day, app.zoned.day, app.zoned.through, app.zoned.converted, app.zoned.seconds"
    assert check.code is Code.ZONED_COLUMN


@pytest.mark.parametrize(("state", "code"), [("Synced", Code.ZONED_COLUMN), ("Joining", Code.CHECK_FAILED)])
def test_the_objects_do_not_hide_a_failure_that_stops_the_run(state, code):
    column = TimeColumn("app.t", "at", "timestamp", "`d`", affects_appliers=True)
    rows = [check_time_columns([column]), check_programs(["procedure app.p"]), equal("sw1", "state", "Synced", state)]
    with raises(code):
        _table_with_next_commands(rows).raise_for_failures("")


def test_a_missing_answer_fails_the_checks():
    assert not check_programs(None).ok and not check_time_columns(None).ok
    assert check_programs(()).ok and check_time_columns(()).ok


@pytest.mark.parametrize(
    ("labels", "is_synced", "names", "reason"),
    [
        ([], False, None, ""),
        ([{}], True, (), ""),
        ([{}], True, ("procedure app.p",), "the new refusals stay off, because they would stop procedure app.p"),
        ([{}], True, None, "the new refusals stay off until a member can be checked"),
        ([{}], False, (), "the new refusals stay off until a member can be checked"),
        ([{}, {REFUSALS_LABEL: "corrections"}], True, ("procedure app.p",), ""),
    ],
)
def test_an_upgrade_defers_the_refusals_unless_nothing_depends_on_them(labels, is_synced, names, reason):
    book = Mock(params=Params(), fleet={"sw1": Mock(ask=Mock(return_value=names))})
    services = [Service("id", "galera_sw1", each, "") for each in labels]
    assert find_deferral(book, services, {"sw1": Mock(synced=is_synced)}) == reason


@pytest.mark.parametrize("is_deferred", [False, True])
def test_a_service_has_either_the_label_or_the_deferral(open_book, is_deferred):
    for service in build_stack(open_book("07"), defer_refusals=is_deferred).services.values():
        assert ("GALERA_DEFER_REFUSALS" in service["environment"]) == is_deferred
        assert (REFUSALS_LABEL in service["deploy"]["labels"]) != is_deferred


def test_the_stock_server_keeps_an_existing_table_of_another_engine_writable():
    params = Params(mariadb_corrections=False)
    tables = (
        Table("app", "hits", "MEMORY"),
        Table("app", "keyless", "InnoDB"),
        Table("app", "t__unreplicated", "Aria"),
    )
    book = Mock(params=params, fleet={"sw1": Mock(ask=Mock(return_value=tables))})
    services = [Service("id", "galera_sw1", {REFUSALS_LABEL: "corrections"}, "")]
    assert find_deferral(book, services, {"sw1": Mock(synced=True)}).endswith("would stop writes to app.hits")
    assert "wsrep_mode" not in settings_of(params, defer_refusals=True)
