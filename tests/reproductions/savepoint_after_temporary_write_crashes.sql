-- Galera: with binary logs, ROLLBACK TO SAVEPOINT after a write to a temporary MEMORY table crashes the server
--
-- The transaction must have written nothing before the savepoint.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: log_bin=binlog log_slave_updates wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TEMPORARY TABLE scratch (id INT) ENGINE=MEMORY;
BEGIN;
SAVEPOINT early;
INSERT INTO t VALUES (1);
INSERT INTO scratch VALUES (1);
ROLLBACK TO SAVEPOINT early;
-- Expected: success
-- Actual: a crash
INSERT INTO t VALUES (2);
COMMIT;

-- On node 2:
SELECT id FROM t;
-- Expected: 2
