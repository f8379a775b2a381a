-- Galera: a write does not conflict with DDL on a table that its trigger opens but does not change
--
-- The write set has a table map for that table, but no certification key. No node can then apply it, but the client gets success.
-- LOCK TABLES only delays node 1, so that the write begins before node 1 has applied the DDL.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE delay (id INT PRIMARY KEY);
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TABLE journal (id INT PRIMARY KEY);
CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW INSERT INTO journal SELECT NEW.id FROM DUAL WHERE NEW.id < 0;
LOCK TABLES delay READ;

-- On node 2:
TRUNCATE delay;
RENAME TABLE journal TO old_journal;

-- On node 1, connection 2:
BEGIN;
INSERT INTO t VALUES (1);
-- In the background:
COMMIT;

-- On node 1, connection 3:
-- The commit is the fifth change that this node replicates.
-- Poll:
SHOW STATUS LIKE 'wsrep_replicated';
-- Result: wsrep_replicated, 5

-- On node 1:
UNLOCK TABLES;

-- On node 1, connection 2:
-- Wait for the background statement.
-- Expected: error 1213
-- Actual: success

-- On node 2:
SET wsrep_sync_wait = 1;
SELECT COUNT(*) FROM t;
-- Result: 0
