-- Galera: appliers compute a stored generated column again, with their own div_precision_increment
--
-- Affects: MariaDB 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY, share DECIMAL(30, 20) AS (id / 7) STORED);
SET div_precision_increment = 20;
-- Expected: success or a refusal
-- Actual: success
FLUSH LOCAL TABLES;
INSERT INTO t (id) VALUES (1);

-- On node 2:
SELECT share FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
