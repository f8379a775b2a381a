-- Galera: without binary logs, prepared DDL is replicated with its placeholders instead of their values
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
EXECUTE IMMEDIATE 'CREATE TABLE t (id INT PRIMARY KEY, n INT DEFAULT ?)' USING 5;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SHOW TABLES;
-- Expected: t
-- Actual: no rows
