-- Galera: with binary logs, a transaction that writes to InnoDB also replicates its MEMORY rows, and its commit is lost
--
-- The other nodes lack the row, and vote the first node out after it has committed.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 3
-- Options: log_bin=binlog log_slave_updates wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TABLE mysql.hits (n INT) ENGINE = MEMORY;
CREATE DATABASE other;
RENAME TABLE mysql.hits TO other.hits;
INSERT INTO other.hits VALUES (1);
BEGIN;
INSERT INTO t VALUES (1);
UPDATE other.hits SET n = 2;
-- Expected: success or a refusal
-- Actual: success
COMMIT;
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
