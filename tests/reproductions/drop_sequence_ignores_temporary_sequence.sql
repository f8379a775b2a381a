-- Galera: DROP SEQUENCE on a temporary and a base sequence drops both base sequences on the other nodes
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE SEQUENCE hidden NOCACHE;
CREATE SEQUENCE other NOCACHE;
CREATE TEMPORARY SEQUENCE hidden NOCACHE;
DROP SEQUENCE hidden, other;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SHOW TABLES;
-- Expected: hidden
-- Actual: no rows
