-- Galera: KILL QUERY stops DDL that has been replicated and waits for its turn, on its own node only
--
-- LOCK TABLES only delays node 1, so that the statement has to wait.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_ignore_apply_errors=0

-- On node 1:
CREATE TABLE delay (id INT PRIMARY KEY);
CREATE TABLE t (id INT PRIMARY KEY);
LOCK TABLES delay READ;

-- On node 2:
INSERT INTO delay VALUES (1);

-- On node 1, connection 2:
-- In the background:
ALTER TABLE t ADD n INT;

-- On node 2:
-- Poll:
SELECT COUNT(n) FROM t;
-- Result: 0

-- On node 1, connection 3:
SELECT ID INTO @id FROM information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%';
KILL QUERY @id;

-- On node 1:
UNLOCK TABLES;

-- On node 1, connection 2:
-- Wait for the background statement.
-- Expected: success
-- Actual: error 1317

-- On node 1:
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent
