-- Galera: DROP TRIGGER leaves the trigger on its own node if another session renames the trigger's table
--
-- The statement looks up the table before it is replicated. LOCK TABLES only delays the rename.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TRIGGER note BEFORE INSERT ON t FOR EACH ROW DO 1;
LOCK TABLES t READ;

-- On node 1, connection 2:
-- In the background:
RENAME TABLE t TO renamed;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'RENAME%' AND STATE LIKE 'Waiting%';
-- Result: 1

-- On node 1, connection 3:
-- In the background:
DROP TRIGGER note;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'DROP%' AND STATE LIKE '%isolation';
-- Result: 1

-- On node 1:
UNLOCK TABLES;

-- On node 1, connection 3:
-- Wait for the background statement.
-- Expected: success or a refusal
-- Actual: success

-- On node 1:
SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'test';
-- Expected: no rows
-- Actual: note

-- On node 2:
SET wsrep_sync_wait = 1;
SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'test';
-- Result: no rows
