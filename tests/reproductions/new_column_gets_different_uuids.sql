-- Galera: ADD COLUMN with DEFAULT UUID() gives the existing rows other values on each node
--
-- RAND(), SYSDATE(), USER(), sequences and variables have the same effect.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
INSERT INTO t VALUES (1);
ALTER TABLE t ADD u UUID DEFAULT UUID();
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT u FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
