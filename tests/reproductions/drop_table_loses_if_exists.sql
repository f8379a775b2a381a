-- Galera: DROP TABLE IF EXISTS is replicated without IF EXISTS if it also names a temporary table
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TEMPORARY TABLE scratch (id INT);
DROP TABLE IF EXISTS scratch, missing;

-- On node 2:
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
