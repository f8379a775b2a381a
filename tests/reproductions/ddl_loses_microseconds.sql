-- Galera: appliers run DDL without the microseconds of its start time
--
-- A new column with DEFAULT NOW(6) gets other values on the other nodes.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
INSERT INTO t VALUES (1);
SET timestamp = 1600000000.5;
ALTER TABLE t ADD made DATETIME(6) DEFAULT NOW(6);
SELECT MICROSECOND(made) FROM t;
-- Result: 500000

-- On node 2:
SELECT MICROSECOND(made) FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
