"""Which account statements in a new standby's binary log count as changes. MariaDB logs them as they were sent."""

import subprocess

import pytest

from swarmbook.components.galera.users import NATIVE, Login, account_statements
from swarmbook.components.standby.local_writes import _SUMMARY, declared_account_writes, read_local_writes
from swarmbook.params import Params
from swarmbook.phases.monitoring.access import create_account_sql

HASH = "*" + "A" * 40
PARAMS = Params(mariadb_admin="dba")


def local_writes(*statements: str) -> tuple[str, ...] | None:
    events = ["binlog.000001\t256\tGtid_list\t1\t285\t[]"]
    events += [f"binlog.000001\t421\tQuery\t1\t514\t{statement}" for statement in statements]
    log = "\n".join([*events, "complete", ""])
    summary = subprocess.run(["awk", "-F", "\t", _SUMMARY], input=log, capture_output=True, text=True, check=True)
    expected = declared_account_writes(PARAMS, source_admin="former")
    return read_local_writes({"log": summary.stdout.splitlines()}, own_domain=7, expected=expected)


def test_the_account_statements_of_a_restore_are_expected() -> None:
    logins = {
        "swarmbook": Login(subject="/CN=operator", schema="swarmbook_verify"),
        "app": Login(frozenset({HASH}), NATIVE, schema=None),
        "dba": Login(subject="/CN=galera.dba"),
    }
    script = account_statements(logins, to_drop=["root", "former"]) + create_account_sql(HASH)
    logged = [statement for statement in script.split(";\n") if statement and "@unlock" not in statement]
    logged += [
        "ALTER USER `app`@`%` ACCOUNT UNLOCK",
        f"CREATE OR REPLACE USER swarmbook_backup IDENTIFIED VIA {NATIVE} USING '{HASH}' REQUIRE SSL",
        "GRANT RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR, BINLOG ADMIN ON *.* TO swarmbook_backup",
    ]
    assert local_writes(*logged) == ()


@pytest.mark.parametrize(
    "statement",
    [
        "DROP USER bob",
        "DROP USER IF EXISTS 'app'@'%'",
        "DROP USER IF EXISTS 'dba'@'%'",
        "DROP USER 'swarmbook_watch'@'%', 'bob'@'%'",
        "CREATE USER swarmbooker IDENTIFIED BY 'tulip'",
        "ALTER USER 'app'@'%' IDENTIFIED BY 'tulip'",
        "alter user app account lock",
        "SET PASSWORD FOR 'bob'@'%'='tulip'",
        "use `app`; GRANT SELECT ON shop.* TO 'app'@'%'",
        "REVOKE ALL PRIVILEGES, GRANT OPTION FROM dba",
        "GRANT reader TO bob",
        "DROP ROLE reader",
    ],
)
def test_any_other_account_statement_is_reported_without_its_password(statement: str) -> None:
    writes = local_writes(statement)
    assert writes is not None
    assert len(writes) == 1
    assert "tulip" not in writes[0]
