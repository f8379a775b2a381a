-- Galera: without binary logs, the other nodes commit rows that ROLLBACK TO SAVEPOINT has undone
--
-- The transaction must have read a table before the savepoint, and the connection must never have written a row.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);

-- On node 1, connection 2:
BEGIN;
SELECT id FROM t;
SAVEPOINT early;
INSERT INTO t VALUES (1);
ROLLBACK TO SAVEPOINT early;
INSERT INTO t VALUES (2);
COMMIT;

-- On node 2:
SELECT id FROM t;
-- Expected: 2
-- Actual: 1; 2
