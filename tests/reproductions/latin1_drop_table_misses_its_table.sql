-- Galera: DROP TABLE with a temporary table and a non-ASCII name drops nothing on the other nodes if the client uses latin1
--
-- The server rewrites the statement in UTF-8, but the event declares the client's character set.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET NAMES latin1;
CREATE TABLE `é` (id INT PRIMARY KEY);
CREATE TEMPORARY TABLE scratch (id INT);
DROP TABLE scratch, `é`;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'test';
-- Expected: 0
-- Actual: 1
