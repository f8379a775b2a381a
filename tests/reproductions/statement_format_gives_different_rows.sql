-- Galera: with a session's binlog_format = STATEMENT, each node computes its own values
--
-- This is a known limitation. The client gets only a warning.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY, u CHAR(36));
SET binlog_format = STATEMENT;
INSERT INTO t VALUES (1, UUID());

-- On node 2:
SELECT u FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
