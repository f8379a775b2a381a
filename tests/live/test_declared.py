"""Declared accounts, automatic sizing, the production checklist and the slow-database notebook, on one lab."""

import contextlib
import json
import shutil
import ssl
from collections.abc import Callable
from typing import Any

import pymysql
import pytest

from .conftest import ROOT, Lab, until
from .test_endpoint import inside

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    made = make_lab(
        ["d1", "d2"], swarm_managers=1, mariadb_port=3306, mariadb_sizing="auto", mariadb_binlog_days=1,
        mariadb_settings=["wsrep_slave_threads=3"], mariadb_databases=["my_shop"], mariadb_users=["report", "etl"],
        mariadb_grants=["SELECT on my_shop to report", "ALL on my_shop to etl"],
    )  # fmt: skip
    made.ensure_built()
    root(made, "CREATE TABLE my_shop.orders (id INT PRIMARY KEY, note TEXT); INSERT INTO my_shop.orders VALUES (1, '')")
    return made


def root(lab: Lab, query: str) -> str:
    return inside(lab, "d1", f'mariadb -N -e "{query}"')


def connect(lab: Lab, user: str, password: str = "") -> Any:
    """Log in on the second member, which works only if the account has been replicated."""
    return pymysql.connect(
        host="localhost", port=int(lab.address_of("d2", 3306).rpartition(":")[2]), user=user, database="my_shop",
        password=password or lab.secret(f"galera.{user}-password"), connect_timeout=30, read_timeout=300,
        ssl=ssl.create_default_context(cafile=str(lab.ca("database"))), init_command="SET wsrep_sync_wait = 7",
    )  # fmt: skip


def test_automatic_sizing_is_applied_and_a_second_run_would_change_nothing(lab: Lab) -> None:
    sizes = root(lab, "SELECT @@innodb_buffer_pool_size >> 20, @@innodb_log_file_size >> 20, @@wsrep_slave_threads")
    pool, redo, threads = map(int, sizes.split())
    assert pool > 128 and redo > 96 and threads == 3
    assert "gcache.size = 128M" not in root(lab, "SELECT @@wsrep_provider_options")
    lab.book("plan", "--only", "07", "--check").expect(0)


def test_account_drift_is_repaired_and_undeclared_accounts_are_kept(lab: Lab) -> None:
    root(
        lab,
        "CREATE USER legacy IDENTIFIED BY 'x'; GRANT DELETE ON my_shop.orders TO report; GRANT DROP ON app.* TO etl",
    )
    lab.book("verify", "--only", "08").expect(1, "grants of report", "table privileges", "DROP on app")
    lab.book("plan", "--only", "07").expect(0, "DROP on app revoked from etl")
    lab.book("run", "--only", "07").expect(0)
    with contextlib.closing(connect(lab, "report")) as connection, connection.cursor() as cursor:
        assert cursor.execute("SELECT * FROM orders") == 1
        with pytest.raises(pymysql.Error, match="DELETE command denied"):
            cursor.execute("DELETE FROM orders")
    assert root(lab, "SELECT COUNT(*) FROM mysql.user WHERE User = 'legacy'") == "1"


def test_rotating_one_password_keeps_the_grants(lab: Lab) -> None:
    unchanged = "SELECT * FROM mysql.db; SHOW CREATE USER etl; SHOW CREATE USER app"
    old, before = lab.secret("galera.report-password"), root(lab, unchanged)
    lab.book("rotate", "password", "--user", "report").expect(0, "password --user report")
    connect(lab, "report", old).close()
    lab.book("rotate", "password", "--user", "report").expect(0)
    connect(lab, "report").close()
    with pytest.raises(pymysql.Error, match="Access denied"):
        connect(lab, "report", old)
    assert root(lab, unchanged) == before


def test_the_applications_account_can_be_used_while_its_password_is_rotated(lab):
    for _stage in range(2):
        lab.book("rotate", "password").expect(0)
        assert lab.book("sql", "--json", "SELECT 1 AS n").expect(0).json == [{"n": 1}]


def test_the_production_checklist_lists_what_is_missing(lab: Lab) -> None:
    found = {each["name"]: each for each in lab.book("verify", "--production", "--json").expect(1).json["requirements"]}
    assert json.loads((lab.runs[-1] / "production.json").read_text())["requirements"] == list(found.values())
    assert "production.json" in (lab.runs[-1] / "manifest.json").read_text()
    assert not [each for each in found.values() if "could not check" in each["actual"]]
    assert all(found[name]["ok"] for name in ("verification", "docker", "sizing", "binary-logs"))
    assert all(found[name]["fix"] for name in ("machines", "members", "consul", "endpoint", "monitoring", "backup"))


def test_the_slow_database_notebook_shows_a_lock_wait(lab: Lab) -> None:
    shutil.copytree(ROOT / "examples", lab.home / "examples")
    with contextlib.closing(connect(lab, "etl")) as waiter, contextlib.closing(connect(lab, "etl")) as holder:
        holder.query("UPDATE orders SET note = 'first'")
        waiter.query("SET innodb_lock_wait_timeout = 600")
        # Sends the statement without waiting for its result.
        waiter._execute_command(pymysql.constants.COMMAND.COM_QUERY, "UPDATE orders SET note = 'confidential'")
        until(
            lambda: inside(lab, "d2", "mariadb -N -e 'SELECT 1 FROM information_schema.INNODB_LOCK_WAITS'"), pause=0.5
        )
        lab.book("run", "--only", "examples/slow_database.ipynb", "-p", "samples=2", "-p", "long_seconds=0").expect(0)
    text = "".join(path.read_text() for path in lab.runs[-1].glob("*.ipynb"))
    assert "UPDATE orders SET note = ?" in text and "LOCK WAIT" in text and "confidential" not in text


def test_removing_a_declaration_keeps_its_data_and_a_new_application_database_is_created(lab: Lab) -> None:
    changes = {"mariadb_databases": [], "mariadb_users": [], "mariadb_grants": [], "mariadb_database": "fresh"}
    lab.book("run", "--only", "07", env=None, **changes).expect(0)
    assert root(lab, "SELECT User FROM mysql.user WHERE User IN ('report', 'etl', 'legacy')") == "legacy"
    assert root(lab, "USE fresh; SELECT COUNT(*) FROM my_shop.orders") == "1"
    assert "`fresh`" in root(lab, "SHOW GRANTS FOR app")
