-- Galera: with binary logs, ROLLBACK TO SAVEPOINT after CREATE TEMPORARY TABLE crashes the server
--
-- The transaction must have written nothing before the savepoint.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: log_bin=binlog log_slave_updates wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
BEGIN;
SAVEPOINT early;
INSERT INTO t VALUES (1);
CREATE TEMPORARY TABLE scratch (id INT);
ROLLBACK TO SAVEPOINT early;
-- Expected: success
-- Actual: a crash
INSERT INTO t VALUES (2);
COMMIT;

-- On node 2:
SELECT id FROM t;
-- Expected: 2
