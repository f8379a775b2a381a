-- Galera: an applier overtakes CREATE TRIGGER on a child table, and the two appliers deadlock
--
-- The write to the parent also locks the child table, but has no certification key for it.
-- LOCK TABLES only delays node 2, as a large transaction would.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_slave_threads=4

-- On node 2:
CREATE TABLE delay (id INT PRIMARY KEY);
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id) ON UPDATE CASCADE);
LOCK TABLES delay READ;

-- On node 1:
INSERT INTO delay VALUES (1);
CREATE TRIGGER stamp BEFORE INSERT ON child FOR EACH ROW DO 1;
INSERT INTO parent VALUES (1);

-- On node 2, connection 2:
-- The last write must wait for the trigger.
SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
-- Poll:
SELECT COUNT(*) FROM parent;
-- Expected: 0
-- Actual: 1

-- On node 2:
UNLOCK TABLES;
-- Poll:
SELECT STATE FROM information_schema.PROCESSLIST WHERE INFO LIKE 'CREATE%';
-- Expected: no rows
-- Actual: Waiting for table metadata lock
SET lock_wait_timeout = 10;
SELECT COUNT(*) FROM child;
-- Expected: 0
-- Actual: error 1205
