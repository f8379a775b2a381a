-- Galera: a statement that changes no row adds an AUTO history partition on one node only
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME LIMIT 1 AUTO;
-- Expected: success or a refusal
-- Actual: success
INSERT INTO t VALUES (1, 1), (2, 2);
UPDATE t SET n = n + 1;
UPDATE t SET n = n + 1 WHERE id = 9;

-- On node 2:
SELECT COUNT(*) FROM information_schema.PARTITIONS WHERE TABLE_SCHEMA = 'test';
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
