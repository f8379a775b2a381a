-- Galera: without binary logs, the other nodes commit the rows of a statement that failed under LOCK TABLES after a trigger
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TABLE journal (id INT PRIMARY KEY);
CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW INSERT INTO journal VALUES (NEW.id);
SET autocommit = 0;
LOCK TABLES t WRITE, journal WRITE;
INSERT INTO t VALUES (100);
INSERT INTO t VALUES (1), (2), (3), (1);
-- Result: error 1062
COMMIT;
UNLOCK TABLES;
SELECT id FROM t;
-- Result: 100

-- On node 2:
SELECT id FROM t;
-- Expected: 100
-- Actual: 1; 2; 3; 100
