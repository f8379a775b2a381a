-- Galera: with sql_mode = ANSI, CREATE TABLE ... SELECT is replicated without its table options
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET sql_mode = ANSI;
CREATE TABLE t (id INT PRIMARY KEY) ROW_FORMAT=COMPACT SELECT 1 AS id;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT ROW_FORMAT FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'test';
-- Expected: Compact
-- Actual: Dynamic
