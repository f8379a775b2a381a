-- Galera: a one-time event whose body fails evicts the node that ran it
--
-- The server drops the event on every node, and votes on that drop with the error of the event's body.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 event_scheduler=ON wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
INSERT INTO t VALUES (1);
CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 2 SECOND DO INSERT INTO t VALUES (1);

-- On node 2:
-- Poll:
SELECT COUNT(*) FROM mysql.event;
-- Result: 0
INSERT INTO t VALUES (2);
-- Poll:
SHOW STATUS LIKE 'wsrep_cluster_size';
-- Expected: wsrep_cluster_size, 2
-- Actual: wsrep_cluster_size, 1
