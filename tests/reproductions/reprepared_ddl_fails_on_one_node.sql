-- Galera: a prepared CREATE TABLE ... LIKE makes its node inconsistent if the source table has changed
--
-- The statement is replicated, fails internally with error 1615, and is prepared again. The node votes with that error.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE original (id INT PRIMARY KEY);
PREPARE copy FROM 'CREATE OR REPLACE TABLE copy LIKE original';
EXECUTE copy;
ALTER TABLE original ADD n INT;
EXECUTE copy;
-- Expected: success
-- Actual: error 1047
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
