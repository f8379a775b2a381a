-- Galera: an account without SET USER can create a view with root as its definer on the other nodes
--
-- The statement is replicated before the definer is checked. CREATE TRIGGER has the same fault.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;

-- On node 1, as app:
CREATE DEFINER = root@localhost VIEW v AS SELECT 1;
-- Expected: error 1227 or success
-- Actual: error 1227

-- On node 2:
SELECT COUNT(*) FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'test' AND DEFINER = 'root@localhost';
-- Expected: 0
-- Actual: 1
