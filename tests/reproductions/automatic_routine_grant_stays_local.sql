-- Galera: the privileges from automatic_sp_privileges are granted on the creator's node only
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
GRANT CREATE ROUTINE ON test.* TO app@localhost;

-- On node 1, as app:
CREATE PROCEDURE p() DO 1;

-- On node 2:
SELECT COUNT(*) FROM mysql.procs_priv WHERE User = 'app';
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
