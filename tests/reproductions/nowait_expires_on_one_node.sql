-- Galera: an applier obeys NOWAIT and WAIT, so DDL can fail on one node only
--
-- The node that receives the statement ignores the clause.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 2:
CREATE TABLE t (id INT PRIMARY KEY);
LOCK TABLES t READ;

-- On node 1:
ALTER TABLE t NOWAIT ADD n INT;

-- On node 2, connection 2:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER = 'system user' AND INFO LIKE 'ALTER%' AND STATE LIKE 'Waiting%';
-- Expected: 1
-- Actual: 0
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
