"""The statement forms of an application's session, as a grammar.

``<name>`` stands for one of that name's alternatives. ``<name:1>`` is the same choice throughout one form.
A list is a series of statements. The forms follow the syntax in MariaDB's manual, and many fail on purpose.
"""

COLUMNS = "ref INT, n INT, s VARCHAR(40), ts TIMESTAMP(6) NULL, d DATETIME"
_ROWS = "SELECT seq, seq, seq * 3, CONCAT('é', seq), '2021-03-28 01:30:00.5', '2021-01-03 02:30:00' FROM seq_1_to_8"
#: t1, t2 and t3 are a chain of foreign keys. A trigger on t2 writes to t7. k1 and k2 are linked by a key of <key_type>.
START = [
    f"CREATE TABLE t1 (id INT PRIMARY KEY, {COLUMNS}) CHARSET latin1",
    f"CREATE TABLE t2 (id INT PRIMARY KEY, {COLUMNS}, CONSTRAINT f2 FOREIGN KEY (ref) REFERENCES t1 (id) <actions>)",
    f"CREATE TABLE t3 (id INT PRIMARY KEY, {COLUMNS}, CONSTRAINT f3 FOREIGN KEY (ref) REFERENCES t2 (id) <actions>)",
    f"CREATE TABLE t4 (id INT, {COLUMNS})",
    f"CREATE TABLE t5 (id INT PRIMARY KEY, {COLUMNS}) <partitions>",
    f"CREATE TABLE t6 (id INT PRIMARY KEY, {COLUMNS}) <versioning>",
    f"CREATE TABLE t7 (id INT PRIMARY KEY, {COLUMNS})",
    *(f"INSERT INTO t{number} {_ROWS}" for number in range(1, 8)),
    "CREATE TRIGGER g1 AFTER UPDATE ON t2 FOR EACH ROW UPDATE t7 SET n = NEW.n WHERE id = NEW.id AND NEW.n <> OLD.n",
    "CREATE VIEW v1 AS SELECT id, ref, n, s, ts, d FROM t2",
    "CREATE SQL SECURITY INVOKER VIEW v2 AS SELECT t1.id, t1.ref, t2.n, t2.s FROM t1 JOIN t2 ON t2.ref = t1.id",
    "CREATE SEQUENCE q1 NOCACHE",
    "CREATE TABLE k1 (id <key_type:1> PRIMARY KEY, n INT)",
    "CREATE TABLE k2 (id <key_type:1> PRIMARY KEY, ref <key_type:1>, FOREIGN KEY (ref) REFERENCES k1 (id) <actions>)",
]

_PARTS = {
    "t": ["t1", "t1", "t2", "t2", "t3", "t4", "t5", "t6", "t7", "t8", "t9"],
    "new": ["t8", "t8", "t9", "t9", "<t>", "`tä 1`"],
    "target": ["<t>"] * 6 + ["v1", "v2"],
    "view": ["v1", "v2", "v3", "v3", "`vü`"],
    "c": ["ref", "n", "s", "ts", "d", "a", "b"],
    "added": ["a", "b", "c", "e", "`user`"],
    "index": ["i1", "i2", "i3"],
    "i": [str(number) for number in range(25)],
    "text": ["'a'", "'A'", "'é'", "'🍎'", "'🍐'", "'it''s'", "''", "'a '", "NULL", "'12'", "'the cat'", "REPEAT('x', 50)"],
    "time": ["'2021-03-28 02:30:00'", "'2020-10-25 02:30:00.25'", "'0000-00-00'", "NOW()", "NOW(6)", "NULL"],
    "row": ["(<i>, <i>, <i>, <text>, <time>, <time>)", "(<i>, NULL, <i>, 'a', NULL, NULL)"],
    "fields": ["(id, ref, n, s, ts, d)"],
    "where": ["id = <i>", "id = <i>", "id > <i>", "ref = <i>", "n < <i>", "s = <text>", "id % 2", "TRUE"],
    "assign": ["n = n + 1", "n = n", "s = <text>", "ref = <i>", "id = id + <i>", "ts = <time>", "d = ts", "n = 1 / (id - 5)"],
    "history_partitions": ["INTERVAL 1 YEAR PARTITIONS 3", "LIMIT 3 PARTITIONS 3"],
    "actions": ["ON DELETE <action> ON UPDATE <action>"],
    "key_type": ["UUID", "INET6", "CHAR(36)", "VARCHAR(60)", "BINARY(40)", "CHAR(40) CHARSET latin1"],
    "if_exists": ["", "IF EXISTS"],
    "if_missing": ["", "IF NOT EXISTS"],
    "create": ["CREATE", "CREATE OR REPLACE"],
    "charset": ["utf8mb4", "utf8mb4", "utf8", "utf8mb3", "latin1", "ucs2", "utf16", "utf32", "binary", "DEFAULT"],
    "collate": ["", "", "", "COLLATE DEFAULT", "COLLATE utf8mb4_bin", "COLLATE uca1400_as_cs", "COLLATE utf8_bin"],
    "type": [
        "INT", "BIGINT UNSIGNED", "TINYINT", "DECIMAL(30, 12)", "DOUBLE", "BIT(8)", "VARCHAR(60)", "CHAR(3)", "TEXT",
        "VARCHAR(60) CHARSET <charset> <collate>", "VARCHAR(60) BINARY", "NATIONAL VARCHAR(60)", "TEXT COMPRESSED", "BLOB",
        "JSON", "ENUM('a', 'b')", "SET('a', 'b')", "DATE", "TIME(6)", "YEAR", "DATETIME(6)", "TIMESTAMP", "TIMESTAMP(6) NULL",
    ],
    "expression": [
        "n / 7", "n + id", "WEEK(d)", "DAYNAME(d)", "DATE_FORMAT(ts, '%M %H')", "UNIX_TIMESTAMP(d)", "FROM_UNIXTIME(n)",
        "HOUR(ts)", "CONCAT(s, 'é')", "s REGEXP 'É . '", "HEX(AES_ENCRYPT(s, 'k'))", "CAST(TIME(d) AS DATETIME)",
        "COLLATION(CONVERT(s USING <charset>))", "COLLATION(_utf8mb4 'a')", "HEX(WEIGHT_STRING(s))", "s = 'A'",
    ],
    "stored_expression": ["<expression>"],
    "engine": ["MyISAM", "Aria", "MEMORY", "CSV"],
    "wait": ["NOWAIT"],
    "column": [
        "<type>", "<type>", "<type> NOT NULL", "INT DEFAULT <i>", "VARCHAR(60) DEFAULT <text>",
        "TIMESTAMP NOT NULL DEFAULT '2020-06-01 12:00:00'", "TIMESTAMP(6) DEFAULT NOW(6) ON UPDATE NOW(6)",
        "DATETIME(6) DEFAULT CURRENT_TIMESTAMP(6)", "VARCHAR(99) DEFAULT (<expression>)", "VARCHAR(99) DEFAULT (<expression>)",
        "VARCHAR(99) AS (<stored_expression>) STORED", "VARCHAR(99) AS (<expression>) VIRTUAL", "INT INVISIBLE DEFAULT 1",
        "INT CHECK (n < 50)", "INT DEFAULT NULL REFERENCES t1 (id)", "INT COMMENT 'DEFAULT UUID()'",
    ],
    # Every function of the server is tried with each of these lists of arguments.
    "arguments": ["", "", "", "id", "s", "d", "6", "id, 2", "s, 'a'", "d, d"],
    "any_default": [
        "<function>(<arguments>)", "<function>(<arguments>)", "UUID()", "RAND()", "SYS_GUID()", "UUID_SHORT()", "SYSDATE(6)",
        "USER()", "CURRENT_USER", "@x", "@@hostname", "NEXT VALUE FOR q1", "CONNECTION_ID()", "DATABASE()", "CONCAT('a', `uuid`())",
    ],
    "partitions": [
        "PARTITION BY HASH (id) PARTITIONS 3", "PARTITION BY KEY (id) PARTITIONS 2",
        "PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (5), PARTITION p1 VALUES LESS THAN (100000))",
    ],
    "option": [
        "ENGINE=InnoDB", "CHARSET <charset> <collate>", "ROW_FORMAT=COMPACT", "ROW_FORMAT=DYNAMIC KEY_BLOCK_SIZE=4",
        "ROW_FORMAT=COMPRESSED", "COMMENT <text>", "STATS_PERSISTENT=0", "AUTO_INCREMENT=100", "<versioning>",
    ],
    "clause": [
        *["ADD <if_missing> <added> <column>"] * 6, "ADD <added> <column> FIRST", "ADD (a <column>, b <column>)",
        *["ADD <if_missing> random VARCHAR(300) DEFAULT (<any_default>)"] * 3, "DROP <if_exists> random",
        "ADD random VARCHAR(300), ALTER random SET DEFAULT (<any_default>)",
        "MODIFY random VARCHAR(300) NOT NULL DEFAULT (<any_default>)",
        *["MODIFY <c> <type>"] * 3, "MODIFY <c> <column>", "MODIFY ts DATETIME(6)", "MODIFY d TIMESTAMP NULL",
        "MODIFY ts TIMESTAMP(6) NOT NULL", "CHANGE <if_exists> <added> <added> <type>", "RENAME COLUMN <added> TO <added>",
        "ALTER n SET DEFAULT <i>", "ALTER <c> DROP DEFAULT", *["DROP <if_exists> <added>"] * 3,
        *["CONVERT TO CHARACTER SET <charset> <collate>"] * 3, "<option>", "<option>", "FORCE", "DISABLE KEYS", "ORDER BY id",
        "ADD INDEX <if_missing> <index> (<c>)", "ADD UNIQUE <index> (<c>)", "ADD FULLTEXT <index> (s)",
        "DROP INDEX <if_exists> <index>", "RENAME INDEX <index> TO <index>", "ALTER INDEX <index> IGNORED",
        "ADD PRIMARY KEY (id)", "DROP PRIMARY KEY", "ADD CONSTRAINT h1 CHECK (n < <i> * 9)", "DROP CONSTRAINT <if_exists> h1",
        "ADD CONSTRAINT f<i> FOREIGN KEY (ref) REFERENCES <t> (id) <actions>", "DROP FOREIGN KEY <if_exists> f<i>",
        "<add_versioning>", "DROP SYSTEM VERSIONING", "RENAME TO <new>",
        "ALGORITHM=COPY", "ALGORITHM=INSTANT", "LOCK=NONE",
    ],
    "partition_clause": [
        "<partitions>", "REMOVE PARTITIONING", "TRUNCATE PARTITION p0", "DROP PARTITION p0", "COALESCE PARTITION 1",
        "ADD PARTITION PARTITIONS 1", "REBUILD PARTITION p0", "OPTIMIZE PARTITION p0", "ANALYZE PARTITION ALL",
        "EXCHANGE PARTITION p0 WITH TABLE <new>", "CONVERT PARTITION p0 TO TABLE <new>",
        "CONVERT TABLE <new> TO PARTITION p9 VALUES LESS THAN (200000)",
    ],
    "select": ["SELECT id, ref, n, s, ts, d FROM <t>", "SELECT id, ref, n, s, ts, d, <expression> AS a FROM <t> WHERE <where>"],
    "trigger": [
        "BEFORE INSERT ON <t> FOR EACH ROW SET NEW.d = NOW()", "BEFORE UPDATE ON <t> FOR EACH ROW SET NEW.n = OLD.n + 1",
        "AFTER DELETE ON <t> FOR EACH ROW DELETE FROM <t> WHERE id = OLD.id",
        "AFTER INSERT ON <t> FOR EACH ROW UPDATE t7 SET n = n + 1 WHERE id = NEW.id",
        "AFTER UPDATE ON <t> FOR EACH ROW IF NEW.id = <i> THEN SIGNAL SQLSTATE '45000'; END IF",
    ],
    "schedule": [
        "AT '2037-01-01 12:00:00'", "AT NOW() + INTERVAL 5 YEAR", "EVERY <i> DAY STARTS '2036-06-01 00:00:00'",
        "EVERY @x DAY STARTS '2036-06-01 00:00:00'", "AT '2036-01-01' + INTERVAL RAND() * 9999 SECOND",
    ],
    "characteristic": ["", "SQL SECURITY INVOKER", "COMMENT 'é'", "DETERMINISTIC"],
    "view_option": ["", "", "ALGORITHM=TEMPTABLE", "SQL SECURITY INVOKER", "DEFINER=CURRENT_USER"],
    "table": [
        f"(id INT PRIMARY KEY, {COLUMNS})", f"(id INT PRIMARY KEY, {COLUMNS}, a <column>) <option>", f"(id INT, {COLUMNS})",
        f"(id INT PRIMARY KEY, {COLUMNS}, FOREIGN KEY (ref) REFERENCES <t> (id) <actions>)",
        f"(id INT PRIMARY KEY, {COLUMNS}) <partitions>", f"(id INT PRIMARY KEY, {COLUMNS}, v VECTOR(2) NOT NULL, VECTOR INDEX (v))",
        f"(id INT PRIMARY KEY, {COLUMNS}) <versioning> PARTITION BY SYSTEM_TIME <history_partitions>",
        "LIKE <t>",
    ],
    "filled_table": ["<select>", "(PRIMARY KEY (id)) <option> <select>"],
}  # fmt: skip

_STATEMENTS = {
    "write": [
        *["INSERT INTO <target> <fields> VALUES <row>"] * 4, "INSERT INTO <t> <fields> VALUES <row>, <row>, <row>",
        "INSERT IGNORE INTO <t> <fields> VALUES <row>, <row>", "REPLACE INTO <t> <fields> VALUES <row>, <row>",
        "INSERT INTO <t> <fields> VALUES <row> ON DUPLICATE KEY UPDATE <assign>",
        "INSERT IGNORE INTO <t> <fields> SELECT id + <i>, ref, n, s, ts, d FROM <t> WHERE id < 30 ORDER BY 1, 2, 3, 4, 5, 6",
        *["UPDATE <target> SET <assign> WHERE <where>"] * 4, "UPDATE IGNORE <t> SET <assign> ORDER BY id LIMIT 3",
        "UPDATE t1 x JOIN <t> y USING (id) SET x.n = x.n, y.n = y.n + 1", *["DELETE FROM <target> WHERE id = <i>"] * 2,
        "DELETE IGNORE FROM <t> WHERE <where> ORDER BY id LIMIT 2", "DELETE x, y FROM t7 x JOIN <t> y USING (id) WHERE x.id = <i>",
        "DELETE HISTORY FROM t6", "CALL p1()", "DO f1()", "SELECT COUNT(*) FROM <target> FOR UPDATE", "SET @x = <i>",
        "DO NEXTVAL(q1)", "DO SETVAL(q1, <i> * 50)",
    ],
    "transaction": ["BEGIN", "BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT a", "ROLLBACK TO a"],
    "change": [
        *["ALTER TABLE <t> <clause>"] * 16, *["ALTER TABLE <if_exists> <t> <clause>, <clause>"] * 4,
        # A failure after a note, which is part of the members' vote: PXC-4683.
        "SET STATEMENT sql_notes = 0 FOR ALTER TABLE <t> DROP IF EXISTS missing, ADD id INT",
        "ALTER ONLINE TABLE <t> <wait> <clause>", "ALTER TABLE t5 <partition_clause>", "ALTER TABLE <t> <partition_clause>",
        *["<create> TABLE <new> <table>"] * 4, "CREATE TABLE IF NOT EXISTS <new> <table>",
        *["CREATE TABLE <if_missing> <new> <filled_table>"] * 2,
        "<create> TEMPORARY TABLE <new> <filled_table>", "<create> TEMPORARY TABLE <new> <table>", "DROP TEMPORARY TABLE <if_exists> <t>",
        "SET STATEMENT explicit_defaults_for_timestamp = OFF FOR CREATE TABLE <new> (id INT PRIMARY KEY, ts TIMESTAMP)",
        "DROP TABLE <if_exists> <new>", "DROP TABLE <if_exists> <new>, <new>", "TRUNCATE <t>",
        "RENAME TABLE <new> TO <new>", "RENAME TABLE <t:1> TO swap, <t:2> TO <t:1>, swap TO <t:2>",
        "<create> INDEX <index> ON <t> (<c>)", "CREATE UNIQUE INDEX <if_missing> <index> ON <t> (<c>)",
        "DROP INDEX <if_exists> <index> ON <t>", "OPTIMIZE TABLE <t>", "ANALYZE TABLE <t> PERSISTENT FOR ALL",
        "REPAIR TABLE <t>", "CHECK TABLE <t>",
        "<create> <view_option> VIEW <view> AS <select>", "CREATE VIEW IF NOT EXISTS <view> AS <select>",
        "ALTER <view_option> VIEW <view> AS <select>", "DROP VIEW <if_exists> <view>",
        "<create> SEQUENCE q2 START WITH <i> NOCACHE", "ALTER SEQUENCE q1 RESTART WITH <i> NOCACHE", "DROP SEQUENCE <if_exists> q2",
        "ALTER DATABASE CHARSET <charset> <collate>", "DROP TRIGGER <if_exists> g<i>", "DROP PROCEDURE <if_exists> p1",
        "ALTER EVENT e1 ON SCHEDULE <schedule>", "DROP EVENT <if_exists> e1",
    ],
    # These cannot stand inside a stored program.
    "program": [
        "<create> TRIGGER g<i> <trigger>", "CREATE TRIGGER IF NOT EXISTS g<i> <trigger>",
        "<create> PROCEDURE p1() <characteristic> BEGIN <write_row>; <write_row>; END",
        "CREATE PROCEDURE IF NOT EXISTS p2(x CHAR(3) CHARSET <charset>) DO 1",
        "<create> FUNCTION f1() RETURNS VARCHAR(9) CHARSET <charset> <characteristic> BEGIN <write_row>; RETURN 'é'; END",
        "<create> EVENT e1 ON SCHEDULE <schedule> DO DELETE FROM t7", "CREATE EVENT IF NOT EXISTS e1 ON SCHEDULE <schedule> DO DO 1",
        "EXECUTE IMMEDIATE 'ALTER TABLE <t> ADD <added> INT DEFAULT ?' USING <i>",
        "BEGIN NOT ATOMIC DECLARE days INT DEFAULT <i>; ALTER EVENT e1 ON SCHEDULE EVERY days DAY STARTS '2036-06-01'; END",
    ],
    # The server would not replicate these. See docs/schema.md.
    "unreplicated": [
        "ALTER FUNCTION f1 <characteristic>", "ALTER PROCEDURE p1 COMMENT 'a'", "ALTER TABLE <t> DISCARD TABLESPACE",
        "CREATE TABLE <new> (PRIMARY KEY (id)) <partitions> <select>", "CREATE OR REPLACE TABLE <new> <filled_table>",
        "EXECUTE IMMEDIATE '<create> TABLE <new> (id INT NOT NULL) ENGINE = <engine>'",
    ],
    "write_row": ["INSERT INTO <t> <fields> VALUES <row>", "UPDATE <t> SET <assign> WHERE <where>"],
    # Concurrent statements can change the order of the rows after the check of these statements.
    "lone_change": [
        "SET STATEMENT sql_big_selects = 1 FOR CREATE OR REPLACE TABLE <new> SELECT seq AS id FROM seq_1_to_3",
        "ALTER TABLE <t> ADD serial INT AUTO_INCREMENT UNIQUE, DROP IF EXISTS a", "ALTER IGNORE TABLE <t> ADD UNIQUE <index> (<c>)",
        "ALTER TABLE <t> ADD <added> DOUBLE DEFAULT (RAND(7))",
    ],
    # The values of these differ from a standalone server's.
    "unrepeatable_write": [
        "UPDATE <t> SET s = UUID(), n = RAND() * 99, ts = SYSDATE(6) WHERE <where> LIMIT 2",
        "INSERT INTO <t> (id, n) VALUES (NEXTVAL(q1), CONNECTION_ID())", "ALTER TABLE t7 MODIFY id INT AUTO_INCREMENT",
        "INSERT INTO t7 (n) VALUES (<i>), (<i>)", "SET wsrep_trx_fragment_unit = 'rows', wsrep_trx_fragment_size = <i> DIV 20 * 50",
    ],
}  # fmt: skip

#: A large insert, which keeps the readers busy. The next statements then reach their appliers together.
_BACKLOG = "REPLACE INTO t7 (id, n) SELECT 1000 + seq, seq FROM seq_1_to_1500"
#: Sequences from reports of "MDL BF-BF conflict" and of inconsistency in the trackers of MariaDB and Percona.
_REPORTS = {
    "report": [
        # A change to a child, and then a write to its parent: MDEV-21577, MDEV-24119, MDEV-25039, MDEV-35018, PXC-3449,
        # PXC-4512 and PXC-4789.
        *[[_BACKLOG, "<child_change>", "<parent_write>", "<child_change>", "<parent_write>"]] * 4,
        # A change to a table that a write opens but does not change: PXC-4657 and PXC-4684.
        [_BACKLOG, "ALTER TABLE t7 FORCE", "UPDATE t2 SET s = CONCAT('s', <i>), n = n"],
        [_BACKLOG, "ALTER TABLE t4 FORCE", "UPDATE t1 x JOIN t4 y USING (id) SET x.n = x.n + 1, y.n = y.n"],
        # Writes that are linked only by a foreign key on a type with its own key format: MDEV-41012 and MDEV-41073.
        *[[
            _BACKLOG, "INSERT IGNORE INTO k1 VALUES (<key:1>, 0)", "REPLACE INTO k2 VALUES (<key:2>, <key:1>)",
            "UPDATE k1 SET n = n + 1", "DELETE FROM k1 WHERE id = <key:1>", "DELETE FROM k2",
        ]] * 2,
        # A statement that fails inside a transaction, and a savepoint: MDEV-22021 and MDEV-31272.
        ["BEGIN", "<write>", "SAVEPOINT b", "INSERT INTO <t> (id) VALUES (90), (1), (90)", "<write>", "ROLLBACK TO b", "COMMIT"],
        # A statement that fails after the check of a foreign key, and before it has written a row.
        ["BEGIN", "<write>", "INSERT INTO t2 (id, ref) VALUES (1, 1)", "UPDATE t3 SET ref = 999 WHERE id = <i>", "<write>", "COMMIT"],
        # A statement that fails after more rows than one event of the binary log holds.
        ["BEGIN", "<write>", "<late_failure>", "<write>", "COMMIT"],
        ["SET autocommit = 0", "LOCK TABLES t7 WRITE, seq_1_to_2000 READ", "<locked_failure>", "COMMIT", "UNLOCK TABLES", "SET autocommit = 1"],
        # A write that is the first to open a sequence, and does not use it.
        ["RENAME TABLE q1 TO swap, swap TO q1", "UPDATE t7 SET n = IF(id < 0, NEXTVAL(q1), n + 1) WHERE id < 9"],
        # A stored column that depends on the session, which appliers compute again.
        ["ALTER TABLE t7 ADD IF NOT EXISTS e DECIMAL(30, 12) AS (<stored_number>) STORED", "UPDATE t7 SET n = n + 1 WHERE id < 9"],
        # A bulk insert into an empty table, as a dump makes it.
        [
            "SET unique_checks = 0, foreign_key_checks = 0", f"CREATE OR REPLACE TABLE t9 (id INT PRIMARY KEY, {COLUMNS})", "BEGIN",
            "INSERT INTO t9 <fields> VALUES <row>, <row>", "INSERT INTO t9 <fields> VALUES <row>, <row>", "COMMIT",
            "SET unique_checks = 1, foreign_key_checks = 1",
        ],
        [
            "LOCK TABLES <t:1> WRITE", "ALTER TABLE <t:1> DISABLE KEYS", "INSERT INTO <t:1> <fields> VALUES <row>",
            "ALTER TABLE <t:1> ENABLE KEYS", "UNLOCK TABLES",
        ],
        # A conversion, and values that only some collations tell apart.
        [
            "ALTER TABLE <t:1> CONVERT TO CHARACTER SET utf8mb4", "ALTER TABLE <t:1> ADD UNIQUE i1 (s)",
            "INSERT INTO <t:1> (id, s) VALUES (70, '🍎'), (71, '🍐')",
        ],
    ],
    "child_change": [
        "CREATE OR REPLACE TRIGGER g2 BEFORE INSERT ON t2 FOR EACH ROW SET NEW.d = NOW()", "DROP TRIGGER IF EXISTS g2",
        "CREATE OR REPLACE INDEX i3 ON t2 (n)", "OPTIMIZE TABLE t2", "RENAME TABLE t2 TO swap, swap TO t2", "ALTER TABLE t3 FORCE",
        "TRUNCATE t3",
    ],
    "stored_number": ["HOUR(ts) + n / 7"],
    "late_failure": ["INSERT INTO t7 (id, n) SELECT 5000 + seq % 1999, seq FROM seq_1_to_2000"],
    "locked_failure": [
        "<late_failure>", "DO 1; <late_failure>", "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1062 DO 1; <late_failure>; END",
    ],
    "parent_write": ["INSERT INTO t1 (id) VALUES (1<i><i>)", "REPLACE INTO t1 (id) VALUES (2<i>)", "UPDATE t1 SET n = n + 1"],
    # 32 hexadecimal digits are also a UUID.
    "key": ["IF((SELECT DATA_TYPE = 'inet6' <key_column>), '::<i>', MD5(<i>))"],
    "key_column": ["FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'k1' AND COLUMN_NAME = 'id'"],
}  # fmt: skip

#: A cascade into a versioned table is refused, so a batch has only one of the two features.
_CASCADES = {
    "action": ["CASCADE", "CASCADE", "SET NULL", "RESTRICT"],
    "versioning": ["COMMENT 'a'"],
    "add_versioning": ["FORCE"],
    "replace": ["REPLACE"],
}
_HISTORY = {
    "action": ["RESTRICT"],
    "versioning": ["WITH SYSTEM VERSIONING"],
    "add_versioning": ["ADD SYSTEM VERSIONING"],
    # The cluster deletes and inserts, which gives a row that the same statement has inserted one more version.
    "replace": ["INSERT IGNORE"],
}
GRAMMARS = [_PARTS | _STATEMENTS | _REPORTS | features for features in (_CASCADES, _CASCADES, _HISTORY)]

#: The forms of a batch that is also compared on standbys and replays. They add to those above, or replace them.
COPY_FORMS = {
    # With NOWAIT, InnoDB's background threads can make the statement fail on the standalone server.
    "wait": ["WAIT 60"],
    # The settings that mariadb-dump, mydumper, phpMyAdmin and the migration tools of frameworks send.
    "tool_setting": [
        *["SET <checks>"] * 4, "SET foreign_key_checks = 1, unique_checks = 1", "SET sql_log_bin = 0",
        "/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */",
        "/*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */",
        "/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */", "/*!40103 SET TIME_ZONE='+00:00' */",
        "/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */", "/*!40101 SET NAMES utf8mb4 */", "/*!40101 SET NAMES binary */",
        "SET check_constraint_checks = 0", "SET innodb_strict_mode = 0", "SET system_versioning_alter_history = KEEP",
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    ],
    # Engines, generated columns, sequences and CREATE OR REPLACE, each with writes that depend on the result.
    "feature": [
        ["<create> TABLE <new:1> <plain_table> ENGINE = <engine>", "<fill_new>", "UPDATE <new:1> SET <assign> WHERE <where>"],
        ["DROP TABLE IF EXISTS <new:1>", "CREATE TABLE <new:1> ENGINE = <engine> <select>", "DELETE FROM <new:1> WHERE id = <i>"],
        ["EXECUTE IMMEDIATE '<create> TABLE <new:1> <plain_table> ENGINE = <engine>'", "<fill_new>"],
        ["BEGIN NOT ATOMIC CREATE TABLE IF NOT EXISTS <new> ENGINE = <engine> <select>; END"],
        [
            "CREATE OR REPLACE TEMPORARY TABLE scratch (id INT NOT NULL) ENGINE = <engine>", "BEGIN", "INSERT INTO scratch VALUES (<i>)",
            "UPDATE t7 JOIN scratch USING (id) SET t7.n = t7.n + 1", "COMMIT", "DROP TEMPORARY TABLE scratch",
        ],
        *[[
            f"CREATE OR REPLACE TABLE <new:1> (id INT <primary>, {COLUMNS}, a VARCHAR(99) AS (<expression>) <storage>, KEY (a))",
            "<row_setting>", "<fill_new>", "<row_setting>", "UPDATE <new:1> SET <assign> WHERE <where>", "DELETE FROM <new:1> WHERE <where>",
        ]] * 3,
        ["CREATE OR REPLACE SEQUENCE q3 START WITH 1<i>0 <sequence_option>", "INSERT INTO <t> (id, n) VALUES (NEXTVAL(q3), LASTVAL(q3))"],
        ["CREATE SEQUENCE IF NOT EXISTS q3 NOCACHE", "BEGIN", "UPDATE t7 SET n = NEXT VALUE FOR q3 WHERE id = <i>", "COMMIT"],
        ["CREATE OR REPLACE TABLE <new:1> (id INT PRIMARY KEY DEFAULT NEXTVAL(q1), n INT)", "INSERT INTO <new:1> (n) VALUES (<i>)"],
        ["CREATE OR REPLACE TRIGGER g3 BEFORE INSERT ON <t:1> FOR EACH ROW SET NEW.n = NEXTVAL(q1)", "INSERT INTO <t:1> (id) VALUES (4<i>)"],
        *[[
            "CREATE SEQUENCE IF NOT EXISTS committed NOCACHE", "CREATE TABLE IF NOT EXISTS numbered (id INT PRIMARY KEY DEFAULT 0)",
            "CREATE FUNCTION IF NOT EXISTS add_number() RETURNS INT BEGIN INSERT INTO numbered VALUES (NEXTVAL(committed)); RETURN 1; END",
            "<sequence_user>", "<sequence_write>", "COMMIT",
        ]] * 3,
        ["CREATE OR REPLACE TABLE <new:1> <table>", "<fill_new>"],
        ["DO 1; CREATE OR REPLACE TABLE <new> (PRIMARY KEY (id)) SELECT NULL AS id"],
        ["BEGIN NOT ATOMIC EXECUTE IMMEDIATE 'CREATE OR REPLACE TABLE <new> SELECT id FROM t1'; END"],
    ],
    # With each of these, the server would not log the value of a default.
    "sequence_user": [
        "CREATE TABLE IF NOT EXISTS below (id INT PRIMARY KEY REFERENCES numbered (id))",
        "CREATE OR REPLACE TRIGGER numbering BEFORE INSERT ON numbered FOR EACH ROW IF NEW.id = 0 THEN SET NEW.id = NEXTVAL(committed); END IF",
        "ALTER TABLE numbered ALTER id SET DEFAULT NEXTVAL(committed)",
    ],
    "sequence_write": ["INSERT INTO numbered VALUES (NEXTVAL(committed))", "DO add_number()", "REPLACE INTO numbered VALUES (DEFAULT)"],
    "plain_table": [f"(id INT <primary>, {COLUMNS})"],
    "primary": ["PRIMARY KEY", "PRIMARY KEY", "NOT NULL"],
    "storage": ["STORED", "STORED", "VIRTUAL"],
    "fill_new": ["INSERT INTO <new:1> <loaded_rows>"],
    "row_setting": ["SET time_zone = '+05:30'", "SET time_zone = DEFAULT", "SET div_precision_increment = <i>", "DO 0"],
    "sequence_option": ["NOCACHE", "NOCACHE", "INCREMENT BY 7 NOCACHE", "INCREMENT BY 0 CACHE 10"],
    "checks": ["foreign_key_checks = 0", "foreign_key_checks = 0, unique_checks = 0", "foreign_key_checks = 0, unique_checks = 0"],
    "load": [
        ["SET <checks>", "TRUNCATE <t:1>", "<fill>"],
        ["SET <checks>", "DROP TABLE IF EXISTS <new:1>", "CREATE TABLE <new:1> <table>", "INSERT INTO <new:1> <loaded_rows>"],
        ["SET <checks>", "DROP TABLE IF EXISTS <new:1>", "CREATE TABLE <new:1> <filled_table>"],
        ["SET <checks>", "TRUNCATE <t:1>", "BEGIN", "<fill>", "<fill>", "<write>", "<transaction>", "<write>", "COMMIT"],
        ["SET <checks>", "TRUNCATE <t:1>", "TRUNCATE t7", "BEGIN", "<fill>", "INSERT INTO t7 <loaded_rows>", "COMMIT"],
        [
            "SET <checks>", "TRUNCATE <t:1>", "LOCK TABLES <t:1> WRITE", "/*!40000 ALTER TABLE <t:1> DISABLE KEYS */", "SET autocommit = 0",
            "<fill>", "<fill>", "/*!40000 ALTER TABLE <t:1> ENABLE KEYS */", "UNLOCK TABLES", "COMMIT", "SET autocommit = 1",
        ],
        ["SET STATEMENT foreign_key_checks = 0 FOR TRUNCATE <t:1>", "SET STATEMENT <checks> FOR INSERT INTO <t:1> <loaded_rows>"],
    ],
    "fill": [
        *["INSERT INTO <t:1> <loaded_rows>"] * 3, "INSERT IGNORE INTO <t:1> <loaded_rows>", "<replace> INTO <t:1> <fields> VALUES <row:1>, <row:1>",
        "INSERT INTO <t:1> <fields> VALUES <row:1>, <row>, <row:1> ON DUPLICATE KEY UPDATE n = 99",
    ],
    # The larger insert takes several events of the binary log.
    "loaded_rows": ["<fields> VALUES <row>", f"<fields> {_ROWS}", f"<fields> {_ROWS}", "(id, n, s) SELECT 100 + seq, seq, MD5(seq) FROM seq_1_to_400"],
}  # fmt: skip
