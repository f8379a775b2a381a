-- Galera: appliers compute a stored generated column again, with their own time_zone
--
-- Affects: MariaDB 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET foreign_key_checks = 0;
CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP, hour INT AS (HOUR(at)) STORED);
SET time_zone = '+05:00';
INSERT INTO t (id, at) VALUES (1, '2020-01-01 08:00:00');
SELECT hour FROM t;
-- Result: 8

-- On node 2:
SELECT hour FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
