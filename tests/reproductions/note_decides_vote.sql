-- Galera: a node is voted out although its DDL fails with the same error on all nodes
--
-- The vote includes the statement's notes, which depend on the session.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 3
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
SET sql_notes = 0;
ALTER TABLE t DROP IF EXISTS missing, ADD id INT;
-- Result: error 1060
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
