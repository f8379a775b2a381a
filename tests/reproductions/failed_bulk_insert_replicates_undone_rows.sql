-- Galera: after a failed bulk insert, the other nodes commit rows that InnoDB has rolled back
--
-- The error also undoes the transaction's earlier statements, but their rows stay in the write set.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 log_bin=binlog log_slave_updates

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
SET unique_checks = 0, foreign_key_checks = 0;
BEGIN;
INSERT INTO t VALUES (1);
INSERT INTO t VALUES (2), (2);
-- Result: error 1062
COMMIT;

-- On node 2:
SELECT id FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
