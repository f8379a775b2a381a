-- Galera: a commit under LOCK TABLES deadlocks with DDL that waits for those locks, and KILL cannot end it
--
-- The commit is ordered after the DDL, which waits for the session's locks. No later commit can finish.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TABLE other (id INT PRIMARY KEY);
LOCK TABLES t READ, other WRITE;

-- On node 1, connection 2:
-- In the background:
TRUNCATE t;

-- On node 1, connection 3:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'TRUNCATE%' AND STATE LIKE 'Waiting%';
-- Result: 1

-- On node 1:
-- In the background:
INSERT INTO other VALUES (1);

-- On node 2:
-- The write must not be ordered while the DDL waits.
-- Poll:
SELECT COUNT(*) FROM other;
-- Expected: 0
-- Actual: 1

-- On node 1, connection 3:
-- Poll:
SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%' AND STATE RLIKE 'Commit|certif';
-- Result: 1
SELECT ID INTO @id FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%';
KILL @id;
-- This read waits for the DDL.
SET lock_wait_timeout = 10;
SELECT COUNT(*) FROM t;
-- Expected: 0
-- Actual: error 1205
