"""Declared databases, users and grants: parsing, the plan, its SQL, and drift."""

import json
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.book.planning import PlannedBook, plan_step
from swarmbook.components.galera.catalog import Account, Catalog, catalog_probe
from swarmbook.components.galera.users import ED25519, Login
from swarmbook.model.change import Action
from swarmbook.params import Params, load_params, mistakes_in
from swarmbook.params.accounts import PRIVILEGES
from swarmbook.phases.galera import accounts
from swarmbook.phases.galera.declared import (
    Declarations,
    declared_checks,
    plan_declared,
    read_declarations,
    sql_for_change,
)
from swarmbook.testing.errors import raises

SELECT = frozenset({"SELECT"})
PARAMS = {
    "mariadb_databases": ["my_shop"],
    "mariadb_users": ["report"],
    "mariadb_grants": ["select on my_shop to report"],
}
UP_TO_DATE = Catalog(
    frozenset({"mysql", "app", "my_shop"}),
    (Account("app"), Account("report", managed=True), Account("root", "localhost"), Account("swarmbook_watch")),
    {"app": {"app": PRIVILEGES | {"SHOW CREATE ROUTINE"}}, "report": {"my_shop": SELECT}},
)
Declare = Callable[..., Declarations]


@pytest.fixture
def declare(open_book: Callable[..., Book]) -> Declare:
    return lambda catalog=UP_TO_DATE, **params: read_declarations(open_book("07", **(PARAMS | params)), catalog)


def sql(declared: Declarations, catalog: Catalog, logins: Mapping[str, Login] | None = None) -> list[str]:
    return "".join(map(sql_for_change, plan_declared(declared, catalog, logins or {}))).splitlines()


def failed(declared: Declarations, catalog: Catalog) -> dict[str, str]:
    return {check.name: check.seen for check in declared_checks(declared, catalog) if not check.ok}


def listed(declared: Declarations, catalog: Catalog) -> list[str]:
    return [check.seen for check in declared_checks(declared, catalog) if check.name.startswith("undeclared")]


def test_an_empty_server_gets_all_declared_databases_users_and_grants(declare: Declare) -> None:
    assert [(change.action, *change.things) for change in plan_declared(declare(), Catalog(), {})] == [
        (Action.CREATE_DATABASE, "app"),
        (Action.CREATE_DATABASE, "my_shop"),
        (Action.GRANT, "app", "app", "ALL"),
        (Action.MARK_LOGIN, "report"),
        (Action.GRANT, "report", "my_shop", "SELECT"),
    ]
    assert failed(declare(), Catalog())["database my_shop"] == "missing"


def test_no_changes_are_planned_if_the_server_matches_the_declarations(declare: Declare) -> None:
    assert (sql(declare(), UP_TO_DATE), failed(declare(), UP_TO_DATE), listed(declare(), UP_TO_DATE)) == ([], {}, [])


def test_only_the_difference_is_granted_and_revoked(declare: Declare) -> None:
    drifted = replace(
        UP_TO_DATE, grants={**UP_TO_DATE.grants, "report": {"my_shop": frozenset({"DROP"}), "app": SELECT}}
    )
    assert sql(declare(), drifted) == [
        "REVOKE SELECT ON `app`.* FROM 'report'@'%';",
        "GRANT SELECT ON `my\\_shop`.* TO 'report'@'%';",
        "REVOKE DROP ON `my\\_shop`.* FROM 'report'@'%';",
    ]
    assert failed(declare(), drifted) == {"grants of report": "SELECT on app; DROP on my_shop"}


def test_a_user_with_an_undeclared_role_is_reset_to_the_declared_grants(declare: Declare) -> None:
    drifted = replace(UP_TO_DATE, other_privileges={"report": frozenset({"roles"})})
    assert sql(declare(), drifted) == [
        "REVOKE ALL PRIVILEGES, GRANT OPTION FROM 'report'@'%';",
        "GRANT SHOW VIEW ON `swarmbook\\_declared`.* TO 'report'@'%';",
        "GRANT SELECT ON `my\\_shop`.* TO 'report'@'%';",
    ]
    assert failed(declare(), drifted) == {"grants of report": "SELECT on my_shop; roles"}


def test_changing_the_application_database_creates_it_and_keeps_the_old_grants(declare: Declare) -> None:
    declared = declare(mariadb_database="next")
    catalog = replace(UP_TO_DATE, other_privileges={"app": frozenset({"global privileges"})})
    assert sql(declared, catalog) == ["CREATE DATABASE IF NOT EXISTS `next`;", "GRANT ALL ON `next`.* TO 'app'@'%';"]


def test_manually_revoked_privileges_stay_revoked_until_grants_are_declared(declare: Declare) -> None:
    narrowed = replace(UP_TO_DATE, grants={**UP_TO_DATE.grants, "app": {"app": SELECT}})
    assert declare(narrowed, mariadb_grants=[]).grants["app"] == {"app": SELECT}
    assert sql(declare(narrowed), narrowed) == ["GRANT ALL ON `app`.* TO 'app'@'%';"]


def test_a_declared_grant_reduces_the_application_users_privileges(declare: Declare) -> None:
    declared = declare(mariadb_grants=["SELECT on app to app", "INSERT on app to app"])
    assert declared.grants["app"] == {"app": {"SELECT", "INSERT"}}


@pytest.mark.parametrize(
    ("state", "statements"),
    [
        ({}, ["DROP USER IF EXISTS 'report'@'%';"]),
        ({"definer": True}, ["ALTER USER 'report'@'%' ACCOUNT LOCK;"]),
        ({"definer": True, "locked": True}, []),
    ],
)
def test_removing_declarations_drops_no_data(declare: Declare, state: dict[str, Any], statements: list[str]) -> None:
    declared = declare(mariadb_databases=[], mariadb_users=[], mariadb_grants=[])
    catalog = replace(UP_TO_DATE, accounts=(Account("report", managed=True, **state),))
    assert sql(declared, catalog) == statements
    assert bool(failed(declared, catalog)) == bool(statements)
    assert "my_shop" in listed(declared, catalog)


def test_undeclared_accounts_are_listed_but_not_changed(declare: Declare) -> None:
    catalog = replace(UP_TO_DATE, accounts=(*UP_TO_DATE.accounts, Account("legacy"), Account("report", "10.%")))
    assert (sql(declare(), catalog), failed(declare(), catalog)) == ([], {})
    assert listed(declare(), catalog) == ["legacy@%, report@10.%"]


def test_an_existing_account_is_adopted_only_with_its_password(declare: Declare) -> None:
    declared, catalog = declare(), replace(UP_TO_DATE, accounts=(Account("report"),))
    with raises(Code.USAGE, "report@%", "report=env:NAME"):
        plan_declared(declared, catalog, {"report": Login(frozenset({"other"}), ED25519)})
    assert sql(declared, catalog, declared.logins) == ["GRANT SHOW VIEW ON `swarmbook\\_declared`.* TO 'report'@'%';"]


@pytest.mark.parametrize(
    ("standby_of", "source", "following", "passive"),
    [
        ("near.yaml", "", False, True),
        # A standby restored from its source's backup. The backup still names this cluster as the source,
        # because the two clusters once had the opposite roles.
        ("near.yaml", "lab/galera", False, True),
        ("near.yaml", "near/galera", True, True),
        ("near.yaml", "near/galera", False, False),  # A standby that has been promoted.
        ("", "far/galera", True, True),  # A former source that became the standby in a switchover.
    ],
)
def test_declared_accounts_are_not_applied_on_a_standby(
    declare: Declare, standby_of: str, source: str, following: bool, passive: bool
) -> None:
    catalog = Catalog(accounts=(Account("etl", managed=True),), source=source, following=following)
    declared = declare(catalog, standby_of=standby_of)
    assert (not sql(declared, catalog), not failed(declared, catalog), "report" not in declared.logins) == (
        passive,
    ) * 3


def test_a_restore_plan_stays_valid_regardless_of_the_accounts_in_the_backup(
    open_book: Callable[..., Book],
) -> None:
    opened = open_book("07")
    with PlannedBook("07", Params(nodes=opened.params.nodes), opened.cluster) as book:
        book.ahead.restored = ("sw1", "1a2b3c4d")
        plan_step(book, accounts)
    (step,) = book.ahead.steps
    assert step.changes and not step.compare([]) and not step.compare(step.changes)


def test_database_names_are_lowercased_if_the_server_stores_them_in_lowercase(declare: Declare) -> None:
    catalog = replace(UP_TO_DATE, lowercase=True)
    assert sql(declare(catalog, mariadb_database="App"), catalog) == []


def read(*rows: list[Any]) -> Catalog | None:
    lines = [*map(json.dumps, [["lowercase", False], ["database", "app"], *rows]), "whole"]
    return catalog_probe("galera_sw1", ["etl"]).answer("rows\n" + "".join(f" {line}\n" for line in lines), "sw1")


@pytest.mark.parametrize("database", ["my-shop", "bücher.example", "sales on call to date"])
def test_names_that_need_quoting_are_granted_and_read_back(declare: Declare, database: str) -> None:
    user = "Shop-api.v2"
    declared = declare(
        mariadb_databases=[database], mariadb_users=[user], mariadb_grants=[f"SELECT on {database} to {user}"]
    )
    assert f"GRANT SELECT ON `{database}`.* TO '{user}'@'%';" in sql(declared, Catalog())
    catalog = read(["database", database], ["account", user, "%", None, "1"], ["grant", user, database, "SELECT"])
    assert sql(declared, catalog) == ["GRANT ALL ON `app`.* TO 'app'@'%';"]


@pytest.mark.parametrize("users", [["report", "Report"], ["report", "PUBLIC"], ["report", "mariadb.sys"]])
def test_user_names_are_unique_and_reserved_in_any_case(users: list[str]) -> None:
    assert {mistake.key for mistake in mistakes_in(PARAMS | {"mariadb_users": users})} == {"mariadb_users"}


def test_the_catalog_is_parsed() -> None:
    catalog = read(
        ["account", "app", "%", None, "0"],
        ["account", "etl", "%", True, "1"],
        ["account", "x'y", "%", False, True],
        ["definer", "etl@%"],
        ["grant", "etl", "my\\_shop", "SELECT"],
        ["grant", "etl", "my_shop", "DROP"],
        ["grant", "etl", "swarmbook\\_declared", "SHOW VIEW"],
        ["other", "etl", "roles"],
        ["following", "near/galera", 1],
    )
    assert catalog == Catalog(
        frozenset({"app"}),
        (Account("app"), Account("etl", managed=True, locked=True, definer=True), Account("x'y")),
        {"etl": {"my_shop": SELECT}},
        {"etl": frozenset({"roles", "privileges on the pattern my_shop"})},
        source="near/galera",
        following=True,
    )


def test_an_invalid_privilege_from_the_server_is_rejected() -> None:
    with raises(Code.ANSWER_REFUSED, "sw1"):
        read(["account", "etl", "%", None, 1], ["grant", "etl", "app", "SELECT; DO 1"])


@pytest.mark.parametrize(
    ("values", "culprit"),
    [
        ({"mariadb_databases": ["MySQL", "my_shop"]}, "MySQL"),
        ({"mariadb_users": ["report", "swarmbook_watch"]}, "swarmbook_watch"),
        ({"mariadb_users": ["report", "report=env:X"]}, "report"),
        ({"mariadb_users": ["report", "app"]}, "app"),
        ({"mariadb_grants": ["SUPER on app to app"]}, "SUPER"),
        ({"mariadb_grants": ["SELECT on app to etl"]}, "etl"),
        ({"mariadb_grants": ["SELECT on mysql to app"]}, "mysql"),
        ({"mariadb_grants": ["SELECT", "INSERT on app to app"]}, "quotes"),
    ],
)
def test_invalid_declarations_are_reported(values: dict[str, Any], culprit: str) -> None:
    (mistake,) = mistakes_in(PARAMS | values)
    assert mistake.key in values and culprit in mistake.what


def test_a_literal_password_is_refused_and_not_echoed(tmp_path: Path) -> None:
    (tmp_path / "p.yaml").write_text("mariadb_users: [etl=Vo4ieghu8eeNgei]\n")
    with raises(Code.PARAMETERS_WRONG, "NAME=env:VARIABLE") as caught:
        load_params(tmp_path / "p.yaml")
    assert "Vo4ieghu8eeNgei" not in str(caught.value)
