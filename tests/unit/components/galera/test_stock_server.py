"""What mariadb_corrections selects, and how the members' mode is reported."""

import pytest

from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.components.galera.settings import settings_of
from swarmbook.components.sql.statements import Statement
from swarmbook.components.sql.stock_server import find_stock_problem
from swarmbook.images.pins import recipe_of
from swarmbook.images.releases import dockerfile_and_arguments
from swarmbook.model.corrections import describe_modes, mode_checks, recorded_modes
from swarmbook.params import Params


def options_of(**params):
    """Return the value that the server takes for each option of a member."""
    return dict(line.partition("=")[::2] for line in settings_of(Params(**params)).splitlines()[1:])


def test_only_the_members_image_depends_on_the_mode():
    stock = Params(mariadb_corrections=False)
    changed = [name for name in ("galera", "backup", "consul") if recipe_of(stock, name) != recipe_of(Params(), name)]
    assert changed == ["galera"]
    recipes = [recipe_of(params, "galera") for params in (Params(), stock)]
    assert recipes[0].tag != recipes[1].tag
    assert [dockerfile_and_arguments("galera", each.source, "")[1]["CORRECTIONS"] for each in recipes] == ["yes", "no"]


def test_the_stock_server_gets_the_settings_that_keep_members_equal():
    protections = {
        "log_bin": "binlog",
        "sync_binlog": "1",
        "wsrep_slave_threads": "1",
        "wsrep_mode": "DISALLOW_LOCAL_GTID",
        "loose_character_set_collations": "",
        "automatic_sp_privileges": "OFF",
    }
    assert options_of(mariadb_corrections=False).items() >= protections.items()
    assert not options_of(mariadb_binlog_days=0).keys() & protections.keys()


@pytest.mark.parametrize(("corrections", "given", "days"), [(True, 0, 0), (False, 0, 1), (False, 7, 7)])
def test_the_stock_server_always_has_binary_logs(corrections, given, days):
    assert Params(mariadb_corrections=corrections, mariadb_binlog_days=given).mariadb_binlog_days == days


@pytest.mark.parametrize(
    ("params", "is_enforced"),
    [
        ({"mariadb_unreplicated": ["app.cache"]}, False),
        ({"mariadb_settings": ["prefer_innodb=OFF"]}, False),
        ({"mariadb_settings": ["skip-prefer-innodb="]}, False),
        ({"mariadb_settings": ["prefer_innodb=ON"]}, True),
    ],
)
def test_a_cluster_that_allows_other_engines_keeps_them_on_the_stock_server(params, is_enforced):
    options = options_of(mariadb_corrections=False, **params)
    assert ("wsrep_mode" in options) == is_enforced
    assert not [name for name in options if "prefer" in name]


def test_a_temporary_server_has_the_stock_members_collations_and_grants():
    script = str(temporary_server_script(Params(mariadb_corrections=False), []))
    assert "loose_character_set_collations=" in script and "automatic_sp_privileges=OFF" in script


@pytest.mark.parametrize(
    ("modes", "is_ok"),
    [({"a": True, "b": True}, True), ({"a": False, "b": False}, True), ({"a": True, "b": False}, False)],
)
def test_members_in_different_modes_fail_and_the_record_keeps_each_mode(modes, is_ok):
    checks = mode_checks(modes)
    assert {check.ok for check in checks} == {is_ok}
    assert recorded_modes(checks) == modes
    assert ("mariadb_corrections: false" in describe_modes(modes)) == (False in modes.values())


def test_a_record_without_the_check_names_no_mode():
    assert describe_modes(recorded_modes([])) == ""


@pytest.mark.parametrize(
    ("script", "refused"),
    [
        (b"DO 1; CREATE DEFINER=app VIEW IF NOT EXISTS v AS SELECT 1", 1),
        (b"ALTER SQL SECURITY INVOKER VIEW v AS SELECT 1", 0),
        (b"CREATE OR REPLACE VIEW v AS SELECT 'IF NOT EXISTS'; CREATE PROCEDURE IF NOT EXISTS p() DO 1", None),
        (b"SET NAMES latin1; CREATE PROCEDURE p() COMMENT 'caf\xe9' DO 1", 1),
        (b"SET NAMES latin1; CREATE PROCEDURE p() DO 'caf\xe9'; CREATE PROCEDURE q() COMMENT 'caf\xc3\xa9' DO 1", None),
        (b"ALTER TABLE t WAIT 0.5 FORCE", 0),
        (b"CREATE UNIQUE INDEX i ON t (a) NOWAIT", 0),
        (b"ALTER TABLE t ADD wait INT COMMENT 'NOWAIT'; SELECT 1 FROM t FOR UPDATE NOWAIT", None),
        (b"SET time_zone = '+05:00'; ALTER TABLE t FORCE; UPDATE t SET a = 1", 2),
        (b"/*!40103 SET TIME_ZONE='+00:00' */; INSERT INTO t VALUES (1)", None),
        (b"SET time_zone = 'Asia/Tokyo'; SET time_zone = @saved; INSERT INTO t VALUES (1)", None),
    ],
)  # fmt: skip
def test_alter_and_imports_refuse_what_the_stock_server_replicates_wrongly(script, refused):
    problem = find_stock_problem(Statement(text) for text in script.split(b"; "))
    assert (problem and problem[0]) == refused
