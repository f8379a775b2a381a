-- Galera: EXCHANGE PARTITION with a temporary table fails on its own node, and uses the base table on the others
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE parts (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 1;
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TEMPORARY TABLE t (id INT PRIMARY KEY);
ALTER TABLE parts EXCHANGE PARTITION p0 WITH TABLE t;
-- Expected: error 1733 or a refusal
-- Actual: error 1733
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
