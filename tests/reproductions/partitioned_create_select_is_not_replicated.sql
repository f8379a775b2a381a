-- Galera: CREATE TABLE ... SELECT is not replicated for a partitioned table
--
-- Affects: MariaDB 10.11
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2 SELECT 1 AS id;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT id FROM t;
-- Expected: 1
-- Actual: error 1146
