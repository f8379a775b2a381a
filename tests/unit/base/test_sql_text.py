"""No literal and no credential survives in a recorded statement, in any SQL mode."""

import shlex

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymysql.converters import escape_string

from swarmbook.agent.log_masking import mask_logged_statements
from swarmbook.base.sql_text import (
    mask_account_passwords,
    mentions_credentials,
    without_credentials,
    without_literals,
)

CANARY = "zebra"
PARTS = st.sampled_from([CANARY, CANARY, "'", '"', "\\", "`", "@", "--", " ", "#", "/*", "*/", "\n", "%"])
VALUES = st.lists(PARTS, max_size=8).map("".join)
QUOTINGS = st.sampled_from(
    [
        lambda value: f"'{escape_string(value)}'",
        lambda value: f'"{escape_string(value)}"',
        lambda value: "'" + value.replace("'", "''") + "'",  # with NO_BACKSLASH_ESCAPES
    ]
)


@given(VALUES, VALUES, QUOTINGS)
def test_no_string_survives(first, second, quoted):
    assert CANARY not in without_literals(f"UPDATE t SET a = {quoted(first)} WHERE b = {quoted(second)}")
    assert CANARY not in without_credentials(
        f"ALTER USER a IDENTIFIED BY {quoted(first)}, b IDENTIFIED BY {quoted(second)}"
    )


@pytest.mark.parametrize(
    ("statement", "recorded"),
    [
        ("ALTER TABLE `t 1` ADD c2 DECIMAL(9, 2) DEFAULT -1.5e3", "ALTER TABLE `t 1` ADD c2 DECIMAL(9, 2) DEFAULT -?"),
        ("DELETE FROM t WHERE a IN (0x7A, X'7A', .5, 7) /* Ann */", "DELETE FROM t WHERE a IN (?, X?, .?, ?)"),
        ("UPDATE t SET a = POINT(52, 13), b = CHAR(65,66)", "UPDATE t SET a = POINT(?, ?), b = CHAR(?,?)"),
        ("/*!50003 SET @a = 'Ann' */", "/*!50003 SET @a = ? */"),
        ("GRANT ALL ON app.* TO 'app'@'%'", "GRANT ALL ON app.* TO 'app'@'%'"),
        ("UPDATE t SET a = '" + "Ann" * 2000 + "'", "UPDATE t SET a = ..."),
    ],
    ids=range(6),
)
def test_names_and_types_are_kept(statement, recorded):
    assert without_literals(statement) == recorded


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE USER a IDENTIFIED VIA ed25519 USING PASSWORD('zebra') OR mysql_native_password USING '*zebra'",
        "SET PASSWORD FOR 'a'@'%' = 'zebra'",
        "CHANGE MASTER TO MASTER_PASSWORD='zebra'",
        "EXECUTE IMMEDIATE 'GRANT USAGE ON *.* TO a IDENTIFIED BY ''zebra'''",
        "INSERT INTO users (api_key, pwd) VALUES ('zebra', SHA2('zebra', 256))",
        "UPDATE users SET pw=SHA2('zebra',256)",
        "UPDATE t SET `key`='zebra'",
        "INSERT INTO users (name, hash) VALUES ('ann', 'zebra')",
        "SELECT AES_DECRYPT(a, 'zebra') FROM t",
        "CREATE TABLE t (a INT) CONNECTION='mysql://a:zebra@host/db/t'",
    ],
)
def test_credentials_are_masked(statement):
    assert CANARY not in without_credentials(statement)


@pytest.mark.parametrize("quoted", [shlex.quote, '"{}"'.format])
@pytest.mark.parametrize(
    "statement",
    [
        "CREATE USER ann IDENTIFIED BY 'a zebra'",
        "ALTER USER ann IDENTIFIED VIA ed25519 USING 'zebra' OR ed25519 USING 'zebra'",
        "SET PASSWORD FOR ann = 'zebra'",
        "CHANGE MASTER TO MASTER_PASSWORD='zebra'",
    ],
)
def test_a_password_in_a_shell_command_is_masked(statement, quoted):
    masked = mask_account_passwords("mariadb -e " + quoted(f"{statement}; SELECT 1"))
    assert CANARY not in masked
    assert "SELECT 1" in masked


SHELL_QUOTINGS = [
    str,
    '"{}"'.format,
    repr,
    shlex.quote,
    lambda text: shlex.quote(shlex.quote(text)),
    lambda text: "'" + text.replace("'", "'\\''") + "'",
]


@pytest.mark.parametrize("quoted", SHELL_QUOTINGS, ids=range(len(SHELL_QUOTINGS)))
@pytest.mark.parametrize("password", [";zebra", ")zebra", " zebra", "it''szebra", "a'' zebra", "''zebra", 'a" zebra'])
def test_a_password_with_special_characters_is_masked(password, quoted):
    for statement in (f"ALTER USER a IDENTIFIED BY '{password}'", f"SET PASSWORD = PASSWORD('{password}')"):
        masked = mask_account_passwords(quoted(f"{statement}; SELECT 1"))
        assert CANARY not in masked and "SELECT 1" in masked
        assert mask_account_passwords(masked) == masked


@pytest.mark.parametrize(
    "text", ["IDENTIFIED BY 'a\\' zebra'", "IDENTIFIED BY 'zebra", """IDENTIFIED BY '"'zebra'\""""]
)
def test_a_password_with_an_unclear_end_is_masked(text):
    assert CANARY not in mask_account_passwords(text)


@pytest.mark.parametrize("text", ["grep -c 'password(' f | grep 'x'", "IDENTIFIED BY '' REQUIRE SUBJECT '/CN=a'"])
def test_text_without_a_password_is_unchanged(text):
    assert mask_account_passwords(text) == text


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE USER ann IDENTIFIED BY zebra",
        "CREATE USER ann IDENTIFIED BY `zebra`",
        "CREATE USER ann IDENTIFIED BY \N{LEFT SINGLE QUOTATION MARK}zebra\N{RIGHT SINGLE QUOTATION MARK}",
        "CREATE USER ann IDENTIFIED BY 'zebra'@'zebra'",
        "CREATE USER ann IDENTIFIED BY 'it's zebra'",
        "CREATE USER ann IDENTIFIED BY a,zebra;zebra",
        "create user 'ann'@'%' idntfied by 'zebra'",
        "/* note */ ALTER USER ann 'zebra'",
        "CREATE USER ann WITH PASSWORD zebra",
        "CRATE USER ann IDENTIFIED BY zebra",
        "GRANT ALL ON shop.* TO ann IDENTIFY BY 'zebra'",
        "SET PASSWORD FOR ann = PASSWORD(zebra)",
        "CHANGE MASTER TO MASTER_USER = ann, MASTER_PASSWORD = zebra",
    ],
)
def test_the_password_of_a_malformed_account_statement_is_masked(statement):
    recorded = without_credentials(statement)
    assert "zebra" not in recorded and "ann" in recorded
    assert mentions_credentials(statement), "the server's error would quote the password"


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE USER IF NOT EXISTS 'ann'@'%' IDENTIFIED BY %s, 'bob'@'%' IDENTIFIED VIA ed25519 USING PASSWORD(%(pw)s)",
        "ALTER USER ann REQUIRE SUBJECT '/CN=ann' WITH MAX_USER_CONNECTIONS 5",
        "ALTER USER ann PASSWORD EXPIRE NEVER",
        "GRANT SELECT ON shop.* TO ann, `bob`@`%` WITH GRANT OPTION",
    ],
)
def test_an_account_statement_without_a_literal_password_is_unchanged(statement):
    assert without_credentials(statement) == statement


def test_an_unquoted_password_in_a_shell_command_is_masked():
    assert "zebra" not in mask_account_passwords("mariadb -e 'create user ann identified by zebra'")
    for text in ("a node is identified by its name", 'mariadb -e "CREATE USER ann IDENTIFIED BY $QUOTED"'):
        assert mask_account_passwords(text) == text


ENTRY = "2027-01-04 10:00:00 2 [ERROR] "
FAILED = f"{ENTRY}Slave SQL: Error 'Operation CREATE USER failed for 'ann'@'%'' on query. Default database: ''. Query: "


@pytest.mark.parametrize("docker_time", ["", "2027-01-04T10:00:00.123456789Z "])
@pytest.mark.parametrize(
    "entry",
    [
        f"{FAILED}'CREATE USER ann IDENTIFIED BY 'it\\'s zebra'', Internal MariaDB error code: 1396",
        f"{FAILED}'CREATE USER ann\n  IDENTIFIED BY\n  'zebra'\n  REQUIRE SSL', Error_code: 1396",
        f"{FAILED}'CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO CALL login(\"zebra\")', Error_code: 1537",
        f"{FAILED}'CREATE USER ann IDENTIFIED BY 'zebra'', Gtid 0-7-3, Internal MariaDB error code: 1396",
        f"{ENTRY}WSREP: TO isolation failed for: 3, schema: shop, sql: SET PASSWORD = PASSWORD('zebra').",
        "Query (0x7f00): CREATE SERVER s FOREIGN DATA WRAPPER mysql OPTIONS (PASSWORD 'zebra')",
        "ERROR 1064 (42000) at line 1: check the manual for the right syntax to use near 'zebra' at line 1",
        "  'zebra'', Error_code: 1396",
    ],
)
def test_a_logged_statement_is_masked_up_to_the_next_entry(entry, docker_time):
    following = f"{docker_time}{ENTRY}WSREP: member 'sw2' left\n{docker_time}  view: 'primary'"
    log = "".join(f"{docker_time}{line}\n" for line in entry.split("\n")) + following
    masked = mask_logged_statements(log)
    assert "zebra" not in masked and masked.endswith(following)
    assert ("1396" in masked, "'ann'@'%'" in masked) == ("1396" in log, "'ann'@'%'" in log)
