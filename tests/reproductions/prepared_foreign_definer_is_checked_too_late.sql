-- Galera: an account without SET USER can create a trigger with root as its definer on the other nodes
--
-- The prepared statement is replicated before the definer is checked.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 log_bin_trust_function_creators

-- On node 1:
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;
CREATE TABLE t (id INT PRIMARY KEY);

-- On node 1, as app:
EXECUTE IMMEDIATE 'CREATE DEFINER = root@localhost TRIGGER note BEFORE INSERT ON t FOR EACH ROW DO 1';
-- Expected: error 1227 or a refusal
-- Actual: error 1227

-- On node 2:
SELECT DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'test';
-- Expected: no rows
-- Actual: root@localhost
