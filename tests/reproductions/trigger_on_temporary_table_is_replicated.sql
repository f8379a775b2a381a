-- Galera: CREATE TRIGGER on a temporary table fails on its own node, and uses the base table on the others
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
CREATE TEMPORARY TABLE t (id INT);
CREATE TRIGGER note BEFORE INSERT ON t FOR EACH ROW DO 1;
-- Expected: error 1361 or a refusal
-- Actual: error 1361

-- On node 2:
SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'test';
-- Expected: no rows
-- Actual: note
