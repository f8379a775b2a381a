-- Galera: with binary logs, ROLLBACK TO SAVEPOINT after NEXTVAL crashes the server
--
-- The transaction must have written nothing before the savepoint.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: log_bin=binlog log_slave_updates

-- On node 1:
CREATE SEQUENCE numbers NOCACHE;
CREATE TABLE t (id INT PRIMARY KEY);
BEGIN;
SAVEPOINT early;
DO NEXTVAL(numbers);
ROLLBACK TO SAVEPOINT early;
-- Expected: success
-- Actual: a crash
INSERT INTO t VALUES (NEXTVAL(numbers));
COMMIT;
