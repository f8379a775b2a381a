-- Galera: ALTER SEQUENCE in a read-only session fails on its own node, and succeeds on the others
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE SEQUENCE numbers NOCACHE;
SET SESSION TRANSACTION READ ONLY;
ALTER SEQUENCE numbers MAXVALUE 100 NOCACHE;
-- Expected: error 1792 or a refusal
-- Actual: error 1792
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
