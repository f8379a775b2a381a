-- Galera: the value that a default takes from a sequence is not logged if the table has a trigger
--
-- A stored function that inserts the row has the same effect, and so can a foreign key that refers to the table.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 log_bin=binlog log_slave_updates

-- On node 1:
CREATE SEQUENCE numbers NOCACHE;
CREATE TABLE t (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers), n INT);
-- Expected: success or a refusal
-- Actual: success
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1;
INSERT INTO t (n) VALUES (0);

-- On node 2:
SELECT next_not_cached_value FROM numbers;
-- Expected: 2
-- Actual: 1
