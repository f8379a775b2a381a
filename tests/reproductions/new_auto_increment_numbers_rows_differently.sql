-- Galera: a new AUTO_INCREMENT column numbers the rows of a table without a primary key differently on each node
--
-- Node 1 stores the rows in the order of their inserts, and node 2 in the order of their commits.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (name CHAR(1));
BEGIN;
INSERT INTO t VALUES ('a');

-- On node 1, connection 2:
INSERT INTO t VALUES ('b');

-- On node 1:
COMMIT;
ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY;
-- Expected: success or a refusal
-- Actual: success
SELECT id, name FROM t;
-- Result: 1, a; 2, b

-- On node 2:
SELECT id, name FROM t;
-- Expected: 1, a; 2, b
-- Actual: 1, b; 2, a
