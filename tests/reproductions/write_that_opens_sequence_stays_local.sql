-- Galera: a write that is the first to open a sequence, and does not use it, commits on one node only
--
-- The server reads the sequence in a transaction of its own, which also ends the statement's Galera transaction.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE SEQUENCE numbers NOCACHE;
SET foreign_key_checks = 0;
CREATE TABLE t (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers));
-- This closes the sequence, as a restart does.
FLUSH LOCAL TABLES;
INSERT INTO t VALUES (7);
SELECT id FROM t;
-- Result: 7

-- On node 2:
SELECT id FROM t;
-- Expected: 7
-- Actual: no rows
