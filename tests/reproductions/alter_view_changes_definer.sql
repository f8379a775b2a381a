-- Galera: ALTER VIEW gives the view a new definer on the other nodes only
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER owner@localhost;
CREATE DEFINER = owner@localhost SQL SECURITY INVOKER VIEW v AS SELECT 1;
ALTER VIEW v AS SELECT 2;
SELECT DEFINER, SECURITY_TYPE FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'test';
-- Result: owner@localhost, INVOKER

-- On node 2:
SELECT DEFINER, SECURITY_TYPE FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'test';
-- Expected: owner@localhost, INVOKER
-- Actual: root@localhost, DEFINER
