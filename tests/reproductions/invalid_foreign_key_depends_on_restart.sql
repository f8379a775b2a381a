-- Galera: ALTER TABLE on a table with an invalid foreign key fails, except on a node that has restarted
--
-- With foreign_key_checks = 0, a parent can be replaced by a table that does not fit its child.
-- InnoDB treats that key differently after it has loaded the tables again.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY REFERENCES parent (id));
SET foreign_key_checks = 0;
CREATE OR REPLACE TABLE parent (id BIGINT PRIMARY KEY);
SET foreign_key_checks = 1;

-- On node 2:
SET wsrep_sync_wait = 1;
SELECT COUNT(*) FROM child;
-- Restart this node.

-- On node 1:
ALTER TABLE child FORCE, ALGORITHM=COPY;
-- Expected: error 1025 or a refusal
-- Actual: error 1025
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
