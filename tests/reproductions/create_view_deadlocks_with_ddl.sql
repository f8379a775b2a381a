-- Galera: CREATE VIEW deadlocks with earlier DDL on the view's table, and all commits stop
--
-- CREATE VIEW locks its tables, and is then ordered after the DDL that needs them. It cannot be aborted while it waits.
-- LOCK TABLES only delays the DDL.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE delay (id INT PRIMARY KEY);
CREATE TABLE t (id INT PRIMARY KEY);
LOCK TABLES delay READ;

-- On node 1, connection 2:
-- In the background:
DROP TABLE delay, t;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'DROP%' AND STATE LIKE 'Waiting%';
-- Result: 1

-- On node 1, connection 3:
-- In the background:
CREATE VIEW v AS SELECT id FROM t;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'CREATE%' AND STATE LIKE '%isolation';
-- Result: 1

-- On node 1:
UNLOCK TABLES;
-- This read waits until the DDL has dropped the table.
SET lock_wait_timeout = 10;
SELECT COUNT(*) FROM delay;
-- Expected: error 1146
-- Actual: error 1205
