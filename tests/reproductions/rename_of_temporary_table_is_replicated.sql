-- Galera: RENAME TABLE on a temporary table renames the base table of that name on the other nodes
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TEMPORARY TABLE t (id INT);
RENAME TABLE t TO renamed;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'test';
-- Expected: t
-- Actual: renamed
