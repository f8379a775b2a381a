-- Galera: REPLACE on a system-versioned table checks no foreign key, and its commit is lost
--
-- The other nodes do check the key, and vote the first node out after it has committed.
--
-- Affects: MariaDB 11.8
-- Nodes: 3

-- On node 1:
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id)) WITH SYSTEM VERSIONING;
INSERT INTO parent VALUES (1);
INSERT INTO child VALUES (1, 1);
REPLACE INTO child VALUES (1, 9);
-- Expected: error 1452
-- Actual: success
-- Poll:
SHOW STATUS LIKE 'wsrep_local_state_comment';
-- Expected: wsrep_local_state_comment, Synced
-- Actual: wsrep_local_state_comment, Inconsistent

-- On node 2:
SET wsrep_sync_wait = 1;
SELECT parent FROM child;
-- Result: 1
