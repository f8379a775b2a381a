"""Database accounts: the generated SQL, parsing the server's accounts, and never sending passwords."""

import json
from collections.abc import Callable, Mapping
from datetime import timedelta

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret, mask
from swarmbook.book.book import Book
from swarmbook.components.galera.catalog import Catalog
from swarmbook.components.galera.sql import VERIFIER
from swarmbook.components.galera.users import (
    ED25519,
    NATIVE,
    Login,
    Logins,
    account_statements,
    logins_probe,
    password_hash,
)
from swarmbook.model.change import Action
from swarmbook.params import Params, load_params, params_from_record
from swarmbook.params.accounts import PRIVILEGES
from swarmbook.phases.galera.accounts import accounts
from swarmbook.state.pki import KeyUsage, Purpose
from swarmbook.testing.errors import raises

CONTAINER = "0123456789ab"


@pytest.mark.parametrize(
    ("plugin", "password", "expected_hash"),
    [  # hashes computed by MariaDB 11.8
        (ED25519, "foo", "vubFBzIrapbfHct1/J72dnUryz5VS7lA6XHH8sIx4TI"),
        (ED25519, "bar", "pfzkeWMzkTefY1oshXS+/kATeN51M+4jxi3/cbyTd10"),
        (NATIVE, "password", "*2470C0C06DEE42FD1618BB99005ADCA2EC9D1E19"),
    ],
)
def test_password_hashes_equal_those_computed_by_mariadb_and_are_masked(
    plugin: str, password: str, expected_hash: str
) -> None:
    assert password_hash(plugin, Secret("p", password)) == expected_hash
    assert expected_hash not in mask(f"IDENTIFIED VIA {plugin} USING '{expected_hash}'"), (
        "a leaked hash would allow offline guessing"
    )


def answer(*rows: str, end: str = "whole") -> str:
    return "".join([f"container\n {CONTAINER}\nlogins\n", *(f" {row}\n" for row in rows), f" {end}\n" if end else ""])


#: Captured from MariaDB 11.8.
TWO_PASSWORDS = (
    '{"name": "app", "priv": {"access":0,"version_id":110809,"plugin":"ed25519","authentication_string":"AAA","auth_or":[{"plugin":"ed25519","authentication_string":"BBB"},{}],'
    '"ssl_type":1,"ssl_cipher":"","x509_issuer":"","x509_subject":"","password_last_changed":1795789806}}'
)
BY_CERTIFICATE = '{"name": "swarmbook", "priv": {"access":0,"plugin":"mysql_native_password","authentication_string":"","ssl_type":3,"x509_subject":"/CN=operator"}}'
LOCKED = '{"name": "app", "priv": {"plugin":"mysql_native_password","authentication_string":"invalid","ssl_type":1,"account_locked":true}}'
OPEN = '{"name": "app", "priv": {"access":0,"plugin":"mysql_native_password","authentication_string":"","password_last_changed":1}}'


@pytest.mark.parametrize(
    ("row", "name", "login", "description"),
    [
        (TWO_PASSWORDS, "app", Login(frozenset({"AAA", "BBB"}), ED25519), ED25519),
        (BY_CERTIFICATE, "swarmbook", Login(subject="/CN=operator"), "/CN=operator"),
        (LOCKED, "app", Login(frozenset({"invalid"}), NATIVE, locked=True), "locked"),
        (OPEN, "app", Login(tls=False), "without TLS"),
    ],
)
def test_accounts_are_parsed_from_global_priv(row: str, name: str, login: Login, description: str) -> None:
    result = logins_probe("galera_sw1", [name], "/CN=galera.").answer(answer(row), "sw1")
    assert result is not None and result.by_name == {name: login} and result.container == CONTAINER
    assert description in result.by_name[name].description


@pytest.mark.parametrize("output", ["", f"container\n {CONTAINER}\nlogins\n", answer(TWO_PASSWORDS, end="")])
def test_incomplete_output_gives_no_accounts(output: str) -> None:
    assert logins_probe("galera_sw1", ["app"], "/CN=galera.").answer(output, "sw1") is None


@pytest.mark.parametrize("name", ["x'@'%'; DROP DATABASE app; -- ", "a b", "", "Å", "x\\ny", "A" * 40])
def test_an_invalid_account_name_from_the_server_is_rejected(name: str) -> None:
    row = json.dumps({"name": name, "priv": {"ssl_type": 3, "x509_subject": "/CN=galera.x"}})
    with raises(Code.ANSWER_REFUSED, "sw1"):
        logins_probe("galera_sw1", ["app"], "/CN=galera.").answer(answer(row), "sw1")


def serving(logins: Mapping[str, Login]) -> Logins:
    """Return a server that has these accounts, and the application's database and grant."""
    return Logins(CONTAINER, logins, catalog=Catalog(frozenset({"app"}), grants={"app": {"app": PRIVILEGES}}))


def desired_logins(book: Book) -> dict[str, Login]:
    return dict(accounts.want(book, Logins("", {})).logins)


def test_account_statements_create_the_accounts_without_sending_passwords(open_book: Callable[..., Book]) -> None:
    book = open_book("07", mariadb_user="my_app", mariadb_database="my_app", mariadb_admin="dba")
    logins = desired_logins(book)
    sql = account_statements(logins, ["root"])
    assert sql.splitlines()[0] == "DROP USER IF EXISTS 'root'@'%';"
    assert f"CREATE USER IF NOT EXISTS '{VERIFIER}'@'%' IDENTIFIED BY '' REQUIRE SUBJECT '/CN=operator';" in sql
    assert "GRANT ALL PRIVILEGES ON `swarmbook\\_verify`.* TO 'swarmbook'@'%';" in sql, (
        "the verifier has privileges on its own schema only"
    )
    assert "TO 'my_app'" not in sql, "setting a password leaves the grants unchanged"
    assert "ALTER USER 'dba'@'%' IDENTIFIED BY '' REQUIRE SUBJECT '/CN=galera.dba';" in sql
    assert "GRANT ALL PRIVILEGES ON *.* TO 'dba'@'%' WITH GRANT OPTION;" in sql and sql.count("*.*") == 1
    password = book.cluster.secret("galera-password").reveal()
    assert password not in sql and password_hash(ED25519, Secret("p", password)) in sql


def test_matching_accounts_need_no_changes(open_book: Callable[..., Book]) -> None:
    book = open_book("07")
    desired = accounts.want(book, Logins("", {}))
    assert [change.action for change in accounts.plan(desired, serving({}))] == [Action.LOGIN] * 2
    matching = serving(desired.logins)
    assert accounts.plan(desired, matching) == [] and all(check.ok for check in accounts.verify(desired, matching))


@pytest.mark.parametrize(
    ("existing", "expected"),
    [
        ({}, "account missing"),
        ({"app": Login(frozenset({"other"}), ED25519)}, "different password"),
        ({"app": Login(frozenset({"*A"}), NATIVE)}, "mysql_native_password, over TLS"),
        ({"app": Login(tls=False)}, "anyone, also without TLS"),
    ],
)
def test_a_drifted_account_is_reported_and_corrected(
    open_book: Callable[..., Book], existing: dict[str, Login], expected: str
) -> None:
    book = open_book("07")
    desired = accounts.want(book, Logins("", {}))
    current = serving(
        {**desired.logins, **{"app": existing.get("app")}} if existing else {VERIFIER: desired.logins[VERIFIER]}
    )  # type: ignore[dict-item]
    assert [change.things for change in accounts.plan(desired, current)] == [("app", desired.logins["app"].description)]
    assert [check.seen for check in accounts.verify(desired, current) if not check.ok] == [expected]


def test_the_network_login_of_root_is_removed(open_book: Callable[..., Book]) -> None:
    book = open_book("07")
    desired = accounts.want(book, Logins("", {}))
    before = serving({**desired.logins, "root": Login(frozenset({"*A"}), NATIVE)})
    assert [(c.action, c.things) for c in accounts.plan(desired, before)] == [(Action.REMOVE_LOGIN, ("root",))]
    assert [check.seen for check in accounts.verify(desired, before) if not check.ok] == ["root"]


def test_a_former_admin_account_is_removed_unless_it_belongs_to_another_cluster(
    open_book: Callable[..., Book],
) -> None:
    book = open_book("07", mariadb_admin="new")
    accounts.want(book, Logins("", {}))
    desired = accounts.want(book, Logins("", {}))
    old, theirs = Login(subject="/CN=galera.old"), Login(subject="/CN=shop.dba")
    before = serving({**desired.logins, "old": old, "dba": theirs})
    assert [(c.action, c.things) for c in accounts.plan(desired, before)] == [(Action.REMOVE_LOGIN, ("old",))]
    assert [check.seen for check in accounts.verify(desired, before) if not check.ok] == ["old"]


def test_an_expiring_administrator_certificate_is_renewed_even_if_no_account_changes(
    open_book: Callable[..., Book],
) -> None:
    book = open_book("07", mariadb_admin="dba")
    desired = accounts.want(book, Logins("", {}))
    matching = serving(desired.logins)
    assert accounts.plan(accounts.want(book, matching), matching) == []
    remaining, never = timedelta(days=9), timedelta(days=-99)
    (book.cluster.pki_folder / "database" / "galera.dba.pem").unlink()
    book.authority(Purpose.DATABASE).leaf("galera.dba", ["galera.dba"], KeyUsage.CLIENT, life=remaining, renew=never)
    changes = accounts.plan(accounts.want(book, matching), matching)
    assert [(change.action, change.things) for change in changes] == [(Action.ISSUE, ("galera.dba",))]


def test_a_replaced_password_stays_valid_alongside_the_new_one(open_book: Callable[..., Book]) -> None:
    book = open_book("07")
    book.cluster.secret("galera-password")
    (book.cluster.secrets_folder / "galera-password.earlier").write_text("the one before\n")
    login = desired_logins(book)["app"]
    assert len(login.hashes) == 2
    sql = account_statements({"app": login}, [])
    earlier = password_hash(ED25519, Secret("p", "the one before"))
    assert sql.splitlines()[1].count(f"{ED25519} USING '") == 2
    assert f"{ED25519} USING '{earlier}' OR {ED25519} USING '{login.last_hash}' REQUIRE SSL" in sql, (
        "some clients try only the first hash"
    )


def test_the_root_password_parameter_is_refused_except_in_old_records(tmp_path: object) -> None:
    file = tmp_path / "old.yaml"  # type: ignore[operator]
    file.write_text("mariadb_root_password: generate\n")
    with raises(Code.PARAMETERS_WRONG) as caught:
        load_params(file)
    assert "line 1: mariadb_root_password:" in str(caught.value)
    assert "mariadb_admin" in str(caught.value)
    assert params_from_record({"mariadb_root_password": "generate"}, "a run") == Params()
