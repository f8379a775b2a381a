-- Galera: without binary logs, the other nodes commit the rows of a statement that failed inside a transaction
--
-- The rollback removes only the rows that are still in the pending event.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
BEGIN;
INSERT INTO t VALUES (1);
INSERT INTO t SELECT 2 + seq % 4999 FROM seq_1_to_5000;
-- Result: error 1062
COMMIT;
SELECT COUNT(*) FROM t;
-- Result: 1

-- On node 2:
SELECT COUNT(*) > 1 FROM t;
-- Expected: 0
-- Actual: 1
