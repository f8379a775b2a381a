"""`verify` names the existing objects that the members would refuse, and an upgrade leaves their statements allowed."""

from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.components.galera import members, refused_grants, refused_objects
from swarmbook.components.galera.refused_objects import TimeColumn, check_programs, check_time_columns
from swarmbook.components.galera.sequences import check_sequences
from swarmbook.components.galera.settings import settings_of
from swarmbook.components.galera.stack import REFUSALS_LABEL, build_stack, refusal_mode
from swarmbook.docker.types import Service
from swarmbook.model.checks import equal
from swarmbook.params import Params
from swarmbook.phases.galera import tables
from swarmbook.phases.galera.deferral import (
    find_deferral,
    find_mixed_writes,
    find_refused_grants,
    find_stopped_programs,
)
from swarmbook.phases.galera.tables import Table
from swarmbook.phases.galera.verify import _table_with_next_commands
from swarmbook.runner.run import _stops_run
from swarmbook.testing.errors import raises
from tests.unit.mariadb import standalone_server

PROGRAMS = {
    "replaces": "CREATE OR REPLACE TABLE report AS\n SELECT 1",
    "memory": "EXECUTE IMMEDIATE 'create table if not exists app.hits (n INT) engine = ''MEMORY'''",
    "revokes": "DELETE FROM `mysql`.`db`",
    "temporary": "CREATE OR REPLACE TEMPORARY TABLE t ENGINE = MEMORY SELECT 1",
    "listed": "CREATE TABLE IF NOT EXISTS `app`.`cache` (n INT) ENGINE = MEMORY",
    "separate": "BEGIN CREATE OR REPLACE TABLE t (n INT); SELECT * FROM mysql.db; END",
    "alters": "ALTER TABLE report ENGINE = MyISAM",
    "inserts": "INSERT LOW_PRIORITY mysql.db SET User = 'a'",
    "rotates": "CREATE TABLE log_new LIKE `log`",
    "copies_innodb": "CREATE TABLE log_new LIKE logs",
    "listed_unqualified": "CREATE TABLE cache (n INT) ENGINE = MEMORY",
    "listed_copy": "CREATE TABLE cache LIKE log",
    "other_database": "CREATE TABLE other.cache (n INT) ENGINE = MEMORY",
    "other_name": "CREATE TABLE `cache-2` (n INT) ENGINE = MEMORY",
    "other_case": "CREATE TABLE Cache (n INT) ENGINE = MEMORY",
}
REFUSED_PROGRAMS = [
    *(f"app.{name}" for name in ("alters", "inserts", "memory", "other_case", "other_database", "other_name")),
    *("app.replaces", "app.revokes", "app.rotates", "other.same_name"),
]
STOPPED_BODIES = [
    "OPTIMIZE NO_WRITE_TO_BINLOG TABLE logs",
    "ALTER TABLE logs DISCARD TABLESPACE",
    "CREATE SEQUENCE s INCREMENT BY 0",
    "CREATE TABLE u (id INT DEFAULT (NEXT VALUE FOR app.logs))",
    "CREATE TABLE u (id INT REFERENCES logs (n) ON DELETE SET NULL) WITH SYSTEM VERSIONING",
    "ALTER TABLE logs PARTITION BY SYSTEM_TIME INTERVAL 1 DAY AUTO",
    "ALTER TABLE logs ADD s BIGINT UNSIGNED AS ROW START",
    "CREATE TABLE u (n INT, m INT AS (n + 1) STORED) SELECT 1 AS n",
    "SET SESSION div_precision_increment = 40",
]
PERMITTED_BODIES = [
    "OPTIMIZE TABLE logs",
    "BEGIN SAVEPOINT s; ROLLBACK TO s; END",
    "CREATE SEQUENCE s INCREMENT BY 2 NOCACHE",
    "CREATE TEMPORARY SEQUENCE s INCREMENT BY 2",
    "CREATE TABLE u (id INT REFERENCES logs (n) ON DELETE CASCADE)",
    "CREATE TABLE u (id INT AUTO_INCREMENT KEY) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME LIMIT 9",
    "CREATE TABLE u AS (SELECT COUNT(*) stored FROM logs)",
    "BEGIN CREATE TABLE u (n INT, m INT AS (n + 1) STORED); SELECT 1; END",
    "SET div_precision_increment = 4",
    "SET div_precision_increment = DEFAULT",
]
OTHER_OBJECTS = """CREATE TABLE log (n INT) ENGINE = Aria; CREATE TABLE logs (n INT PRIMARY KEY); CREATE DATABASE other;
CREATE PROCEDURE other.same_name() CREATE TABLE cache (n INT) ENGINE = MEMORY"""
ACCOUNTS = """CREATE USER owner, on_table, on_routine, on_all, role_admin, plain, by_role, administrator;
CREATE ROLE part; CREATE ROLE whole; CREATE ROLE outer_role; CREATE ROLE owners;
GRANT ALL ON app.* TO owner, by_role, owners WITH GRANT OPTION; GRANT ALL ON app.* TO plain;
GRANT SELECT (n) ON logs TO on_table WITH GRANT OPTION; GRANT SELECT ON *.* TO on_all WITH GRANT OPTION;
GRANT EXECUTE ON PROCEDURE other.same_name TO on_routine WITH GRANT OPTION; GRANT part TO role_admin WITH ADMIN OPTION;
GRANT ALL ON *.* TO administrator, whole WITH GRANT OPTION; GRANT whole TO outer_role; GRANT outer_role TO by_role;
CREATE DEFINER = owner PROCEDURE shares() EXECUTE IMMEDIATE CONCAT('grant select on app.* to ', @name);
CREATE DEFINER = by_role EVENT nightly ON SCHEDULE EVERY 1 DAY DO GRANT SELECT ON app.* TO plain;
CREATE DEFINER = owners PROCEDURE of_role() GRANT SELECT ON app.* TO plain;
CREATE DEFINER = owner PROCEDURE as_caller() SQL SECURITY INVOKER GRANT SELECT ON app.* TO plain;
CREATE DEFINER = owner PROCEDURE only_revokes() REVOKE GRANT OPTION ON app.* FROM plain;
CREATE DEFINER = administrator PROCEDURE permitted() GRANT SELECT ON app.* TO plain"""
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
        running.client(f"CREATE DATABASE app; USE app; {TABLES}; {OTHER_OBJECTS}")
        for name, body in PROGRAMS.items():
            session.rows(f"CREATE PROCEDURE app.{name}() {body}")
        yield running


@pytest.fixture
def probes(server, monkeypatch):
    """Make each probe of the modules return its answer from the server."""

    def answer(service, query, row):
        lines = [line.replace("\\\\", "\\") for line in server.client(query).splitlines()]
        return members.query_probe(service, query, row).read({"rows": [*lines, "whole"]})

    for module in (refused_objects, refused_grants, tables):
        monkeypatch.setattr(module, "query_probe", answer)
    return refused_objects


@pytest.mark.slow
def test_only_the_programs_with_a_refused_statement_are_named(probes):
    check = check_programs(probes.refused_programs_probe("galera_sw1", ["app.cache"]))
    assert check.seen == ", ".join(f"procedure {name}" for name in REFUSED_PROGRAMS)
    assert check.code is Code.REFUSED_PROGRAM
    assert "procedure app.listed" in probes.refused_programs_probe("galera_sw1", [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql_mode", "body", "is_named"),
    [
        *(("", body, True) for body in STOPPED_BODIES),
        *(("", body, False) for body in PERMITTED_BODIES),
        ("ANSI", "CREATE TABLE u SELECT 1 AS n", True),
        ("ANSI_QUOTES", "CREATE TABLE u SELECT 1 AS n", False),
    ],
)
def test_a_program_whose_refusal_cannot_be_deferred_is_named_but_defers_nothing(
    server, probes, sql_mode, body, is_named
):
    with server.session() as session:
        session.rows(f"SET sql_mode = '{sql_mode}'")
        session.rows(f"CREATE OR REPLACE PROCEDURE app.tried() {body}")
        stopped = probes.stopped_programs_probe("galera_sw1")
        deferring = probes.refused_programs_probe("galera_sw1", [])
        session.rows("DROP PROCEDURE app.tried")
    assert stopped == (("procedure app.tried",) if is_named else ())
    assert "procedure app.tried" not in deferring
    assert ("procedure app.tried" in check_programs(deferring, stopped).seen) == is_named


@pytest.mark.parametrize(
    ("labels", "names", "note"),
    [
        ({}, ("event app.e",), "a refused statement is in event app.e"),
        ({}, (), ""),
        ({}, None, "more statements will be refused, and the stored programs could not be checked"),
        ({REFUSALS_LABEL: "corrections"}, ("event app.e",), ""),
    ],
)
def test_an_upgrade_names_the_programs_that_it_stops(labels, names, note):
    book = Mock(params=Params(), fleet={"sw1": Mock(ask=Mock(return_value=names))})
    assert find_stopped_programs(book, [Service("id", "galera_sw1", labels, "")], {"sw1": Mock(synced=True)}) == note


@pytest.mark.slow
def test_a_function_that_rolls_back_to_a_savepoint_is_named(server, probes):
    with server.session() as session:
        session.rows("CREATE FUNCTION app.undoes() RETURNS INT NO SQL BEGIN SAVEPOINT s; rollback to s; RETURN 1; END")
        stopped = probes.stopped_programs_probe("galera_sw1")
        session.rows("DROP FUNCTION app.undoes")
    assert stopped == ("function app.undoes",)


@pytest.mark.slow
def test_the_accounts_and_programs_whose_grant_is_refused_are_named(server, probes):
    assert refused_grants.refused_grantors_probe("galera_sw1") == ()
    server.client(f"USE app; {ACCOUNTS}")
    check, note = refused_grants.grantor_checks(refused_grants.refused_grantors_probe("galera_sw1"))
    accounts = [f"account {name}@%" for name in ("on_all", "on_routine", "on_table", "owner", "role_admin")]
    programs = ["event app.nightly", "procedure app.of_role", "procedure app.shares"]
    assert check.seen.split(", ") == programs
    assert note.seen.partition("; ")[0].split(", ") == [*accounts, "role owners"]
    with raises(Code.REFUSED_GRANT, "swarmbook explain refused-grant"):
        _table_with_next_commands([check]).raise_for_failures("")
    server.client("REVOKE GRANT OPTION ON app.* FROM owner; REVOKE ADMIN OPTION FOR part FROM role_admin")
    assert not {"account owner@%", "account role_admin@%"} & set(refused_grants.refused_grantors_probe("galera_sw1"))


@pytest.mark.slow
def test_listed_tables_do_not_hide_an_unlisted_table(server, probes):
    listed = [f"a.t{number}" for number in range(200)]
    server.client("CREATE DATABASE a;" + "".join(f"CREATE TABLE {name} (n INT) ENGINE = MEMORY;" for name in listed))
    check = tables.check_replicated(tables.unsafe_tables_probe("galera_sw1"), listed, one_writer=True)
    assert not check.ok and check.seen.startswith("app.log (Aria); accepted")
    assert "procedure app.memory" in probes.refused_programs_probe("galera_sw1", listed)
    server.client("DROP DATABASE a")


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


def test_an_unusable_grant_option_does_not_fail_a_run():
    checks = refused_grants.grantor_checks(["account a@%", "role owners"])
    assert [check.result for check in checks] == ["ok", "note"]
    assert [check.result for check in refused_grants.grantor_checks(None)] == ["FAILED"]


def test_a_run_continues_after_verify_has_named_existing_objects():
    rows = [
        tables.check_replicated((Table("app", "hits", "MEMORY"),), [], one_writer=True),
        check_sequences(("app.numbers",)),
        *refused_grants.grantor_checks(["procedure app.shares"]),
        check_programs(["procedure app.p"]),
    ]
    for checks in [*([row] for row in rows), rows]:
        with pytest.raises(SwarmbookError) as raised:
            _table_with_next_commands(checks).raise_for_failures("")
        assert not _stops_run(Mock(error={"code": raised.value.code.value}), continue_on_failure=False)


def test_a_missing_answer_fails_the_checks():
    assert not check_programs((), None).ok and not check_time_columns(None).ok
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


@pytest.mark.parametrize(
    ("labels", "names", "note"),
    [
        ({}, ("account a@%",), "GRANT will be refused for account a@%; see swarmbook explain refused-grant"),
        ({}, (), ""),
        ({}, None, "GRANT will require global privileges, and the accounts could not be checked"),
        ({REFUSALS_LABEL: "corrections"}, ("account a@%",), ""),
    ],
)
def test_an_upgrade_names_the_accounts_whose_grant_it_stops(labels, names, note):
    book = Mock(params=Params(), fleet={"sw1": Mock(ask=Mock(return_value=names))})
    assert find_refused_grants(book, [Service("id", "galera_sw1", labels, "")], {"sw1": Mock(synced=True)}) == note


@pytest.mark.parametrize("is_deferred", [False, True])
def test_a_service_has_either_the_label_or_the_deferral(open_book, is_deferred):
    for service in build_stack(open_book("07"), defer_refusals=is_deferred).services.values():
        assert ("GALERA_DEFER_REFUSALS" in service["environment"]) == is_deferred
        assert (REFUSALS_LABEL in service["deploy"]["labels"]) != is_deferred


@pytest.mark.parametrize("deployed", [Params(), Params(mariadb_corrections=False, mariadb_unreplicated=["app.cache"])])
def test_the_stock_server_keeps_an_existing_table_of_another_engine_writable(deployed):
    params = Params(mariadb_corrections=False)
    existing = (
        Table("app", "hits", "MEMORY"),
        Table("app", "keyless", "InnoDB"),
        Table("app", "t__unreplicated", "Aria"),
    )
    book = Mock(params=params, fleet={"sw1": Mock(ask=Mock(return_value=existing))})
    services = [Service("id", "galera_sw1", {REFUSALS_LABEL: refusal_mode(deployed)}, "")]
    assert find_deferral(book, services, {"sw1": Mock(synced=True)}).endswith("would stop writes to app.hits")
    assert "wsrep_mode" not in settings_of(params, defer_refusals=True)


@pytest.mark.parametrize(
    ("days", "note"), [(7, "transactions that write to InnoDB and to app.sessions will be refused"), (0, "")]
)
def test_an_upgrade_with_binary_logs_names_the_tables_of_other_engines(days, note):
    listed = (tables.Table("app", "sessions", "MEMORY"), tables.Table("app", "keyless", "InnoDB"))
    book = Mock(params=Params(mariadb_binlog_days=days), fleet={"sw1": Mock(ask=Mock(return_value=listed))})
    assert find_mixed_writes(book, [Service("id", "galera_sw1", {}, "")], {"sw1": Mock(synced=True)}) == note
