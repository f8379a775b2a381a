"""A copy of tables reports the column defaults that it loses."""

import pytest

from swarmbook.phases.restore.table_copy import Database, lost_defaults
from tests.unit.mariadb import standalone_server

pytestmark = pytest.mark.slow
SCHEMA = """CREATE DATABASE app; CREATE DATABASE other; CREATE SEQUENCE app.own; CREATE SEQUENCE other.shared;
CREATE TABLE app.t (
  own INT DEFAULT NEXTVAL(app.own), `é x` INT NOT NULL DEFAULT NEXTVAL(other.shared), text CHAR(20) DEFAULT 'nextval(`a`.`b`)'
);
CREATE TABLE app.u (mixed INT DEFAULT (NEXTVAL(app.own) + NEXTVAL(other.shared)))"""


def test_each_default_from_a_sequence_outside_the_copy_is_listed(monkeypatch):
    with standalone_server() as server:

        def query(_, sql, tables):
            selected = ",".join(name.encode().hex().upper() for name in tables)
            return server.client(f"SET @tables = '{selected}';\nDELIMITER //\n{sql}").splitlines()

        monkeypatch.setattr(Database, "query", query)
        server.client(SCHEMA)
        source = Database(None, "", (), "app", 60)
        assert lost_defaults(source, []) == {"t.é x": "0", "u.mixed": "NULL"}
        assert lost_defaults(source, ["t"]) == {"t.own": "NULL", "t.é x": "0"}
