-- Galera: appliers run CONVERT TO CHARACTER SET without character_set_collations
--
-- With the default configuration, the table gets another collation on the other nodes.
--
-- Affects: MariaDB 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9)) CHARSET latin1;
ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4;

-- On node 2:
SELECT TABLE_COLLATION FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'test';
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
