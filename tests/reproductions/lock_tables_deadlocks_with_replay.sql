-- Galera: DDL under LOCK TABLES deadlocks with a replayed transaction that needs those locks, and KILL cannot end it
--
-- The DDL is ordered after the transaction, whose replay waits for the session's locks. No later commit can finish.
-- The lock on the table "delay" only delays node 1, so that a commit is aborted after it has been replicated.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE delay (id INT PRIMARY KEY);
CREATE TABLE other (id INT PRIMARY KEY);
CREATE TABLE t (id INT PRIMARY KEY);
LOCK TABLES delay READ;

-- On node 2:
SET wsrep_sync_wait = 1;
BEGIN;
INSERT INTO delay VALUES (1);
INSERT INTO other VALUES (1);
COMMIT;

-- On node 1, connection 2:
BEGIN;
SELECT id FROM other FOR UPDATE;
INSERT INTO t VALUES (1);
-- In the background:
COMMIT;

-- On node 2:
-- Poll:
SELECT id FROM t;
-- Result: 1

-- On node 1, connection 3:
-- In the background:
LOCK TABLES t WRITE;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'LOCK%' AND STATE LIKE 'Waiting%';
-- Result: 1

-- On node 1:
UNLOCK TABLES;

-- On node 1, connection 3:
-- Wait for the background statement.
-- In the background:
ALTER TABLE t ADD n INT;

-- On node 1, connection 4:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%' AND STATE LIKE '%isolation';
-- Result: 1
SELECT ID INTO @id FROM information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%';
KILL @id;
-- This read waits for the killed session's locks.
SET lock_wait_timeout = 10;
SELECT id FROM t WHERE id = 2;
-- Expected: no rows
-- Actual: error 1205
