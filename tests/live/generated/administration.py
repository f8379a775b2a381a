"""An administrator's statements on accounts, roles and every kind of object. Many fail on purpose."""

import re

DATABASE = "generated_admin"
_PARTS = {
    "user": ["gen_ann", "gen_bob", "gen_eve@'10.%'", "`gen_é`"],
    "role": ["gen_reader", "gen_editor", "gen_owner"],
    "grantee": ["<user>", "<user>", "<role>"],
    "login": [
        "", "IDENTIFIED BY 'first'", "IDENTIFIED VIA ed25519 USING PASSWORD('second')", "IDENTIFIED BY 'third' REQUIRE SSL",
        "WITH MAX_USER_CONNECTIONS 3", "ACCOUNT LOCK", "PASSWORD EXPIRE INTERVAL 90 DAY",
    ],
    "privilege": [
        "SELECT ON *.*", "PROCESS, RELOAD ON *.*", f"ALL ON {DATABASE}.*", "SELECT, UPDATE ON t", "SELECT (id) ON t",
        "EXECUTE ON PROCEDURE p", "EXECUTE ON FUNCTION f", "SHOW VIEW ON v",
    ],
    # `verify` rejects a definer that is missing, and a routine of root.
    "owner": ["DEFINER = gen_kept_user", "DEFINER = gen_kept_role"],
    "definer": ["", "<owner>", "DEFINER = CURRENT_USER"],
    "statement": [
        *["CREATE USER <user> <login>"] * 3, "CREATE OR REPLACE USER <user> <login>", "CREATE USER <user>, <user>",
        "ALTER USER <user> <login>", "SET PASSWORD FOR <user> = PASSWORD('fourth')", "RENAME USER <user> TO <user>",
        "DROP USER <user>", "DROP USER IF EXISTS <user>, <user>",
        *["CREATE ROLE <role>"] * 2, "CREATE ROLE IF NOT EXISTS <role> WITH ADMIN <grantee>", "DROP ROLE <role>",
        *["GRANT <role> TO <grantee>"] * 4, "GRANT <role> TO <user> WITH ADMIN OPTION", "REVOKE <role> FROM <grantee>",
        "SET DEFAULT ROLE <role> FOR <user>", "SET DEFAULT ROLE NONE FOR <user>",
        *["GRANT <privilege> TO <grantee>"] * 5, "GRANT <privilege> TO <user>, <user> WITH GRANT OPTION",
        "REVOKE <privilege> FROM <grantee>", "REVOKE ALL PRIVILEGES, GRANT OPTION FROM <user>",
        "GRANT PROXY ON <user> TO <user>", "FLUSH PRIVILEGES",
        "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, n INT)", *["INSERT INTO t (n) VALUES (RAND() * 99)"] * 3,
        "DROP TABLE t, missing", "TRUNCATE t", "ANALYZE TABLE t", "OPTIMIZE TABLE t",
        "CREATE OR REPLACE <definer> VIEW v AS SELECT * FROM t", "DROP VIEW v, missing",
        "CREATE OR REPLACE <owner> PROCEDURE p() INSERT INTO t (n) VALUES (1)", "DROP PROCEDURE p",
        "CREATE OR REPLACE <owner> FUNCTION f() RETURNS INT RETURN 1", "DROP FUNCTION f",
        "CREATE OR REPLACE <definer> TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = NEW.n + 1",
        "CREATE OR REPLACE <definer> EVENT e ON SCHEDULE AT '2037-01-01' DO DO 1", "ALTER <definer> EVENT e COMMENT 'é'",
        "CREATE OR REPLACE SEQUENCE q NOCACHE", "DO NEXTVAL(q)",
        "CREATE OR REPLACE SERVER gen_server FOREIGN DATA WRAPPER mysql OPTIONS (USER 'a')", "DROP SERVER gen_server",
        f"ALTER DATABASE {DATABASE} CHARSET latin1", f"ALTER DATABASE {DATABASE} CHARSET utf8mb4",
    ],
}  # fmt: skip


def _expand(rng, form):
    return re.sub(r"<(\w+)>", lambda match: _expand(rng, rng.choice(_PARTS[match[1]])), form)


def administer(server, rng, count):
    """Run ``count`` statements as root, and return the number that succeeded."""
    server.rows(f"CREATE DATABASE IF NOT EXISTS {DATABASE}")
    server.rows(f"USE {DATABASE}")
    server.rows("CREATE USER IF NOT EXISTS gen_kept_user")
    server.rows("CREATE ROLE IF NOT EXISTS gen_kept_role")
    return sum(not server.error_of(_expand(rng, "<statement>")) for _ in range(count))


def read_accounts(server):
    """Return the definition and the grants of each generated account and role, and the foreign servers."""
    # SHOW GRANTS can lack a role that the tables hold, until the server reads them again, as a restored server has.
    server.rows("FLUSH LOCAL PRIVILEGES")
    accounts = {"servers": server.rows("SELECT Server_name, Username FROM mysql.servers")}
    for user, host, is_role in server.rows("SELECT User, Host, is_role FROM mysql.user WHERE User LIKE 'gen%'"):
        name = f"`{user}`" if is_role == "Y" else f"`{user}`@`{host}`"
        definition = [] if is_role == "Y" else server.rows(f"SHOW CREATE USER {name}")
        accounts[name] = definition + sorted(server.rows(f"SHOW GRANTS FOR {name}"))
    accounts["roles"] = sorted(server.rows("SELECT * FROM mysql.roles_mapping WHERE Role LIKE 'gen%'"))
    return accounts
