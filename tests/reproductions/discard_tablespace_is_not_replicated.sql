-- Galera: DISCARD TABLESPACE is not replicated, so an ordinary account can remove a table's rows from one node
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;

-- On node 1, as app:
CREATE TABLE t (id INT PRIMARY KEY);
INSERT INTO t VALUES (1);
ALTER TABLE t DISCARD TABLESPACE;
-- Expected: success or a refusal
-- Actual: success
SELECT id FROM t;
-- Result: error 1814

-- On node 2:
SELECT id FROM t;
-- Expected: error 1814
-- Actual: 1
