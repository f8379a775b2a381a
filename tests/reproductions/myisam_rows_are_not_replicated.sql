-- Galera: a MyISAM table is created on all nodes, but its rows stay on one node
--
-- This is a known limitation. With the default wsrep_mode, the client gets no error.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY) ENGINE=MyISAM;
INSERT INTO t VALUES (1);

-- On node 2:
SELECT id FROM t;
-- Expected: 1
-- Actual: no rows
