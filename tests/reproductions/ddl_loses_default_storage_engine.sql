-- Galera: appliers create a table without the session's default_storage_engine
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET default_storage_engine = MyISAM;
CREATE TABLE t (id INT PRIMARY KEY);
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'test';
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
