-- Galera: appliers run DDL without the session's time_zone
--
-- The statement is replicated before it has used the time zone, so its event lacks the zone.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET time_zone = '+05:00';
CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP DEFAULT '2020-01-01 12:00:00');
INSERT INTO t (id) VALUES (1);
SELECT UNIX_TIMESTAMP(DEFAULT(at)) FROM t;
-- Result: 1577862000

-- On node 2:
SELECT UNIX_TIMESTAMP(DEFAULT(at)) FROM t;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
