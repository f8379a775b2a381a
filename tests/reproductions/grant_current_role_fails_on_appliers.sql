-- Galera: GRANT CURRENT_ROLE has no effect on the other nodes
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
CREATE ROLE reader;
SET ROLE reader;
GRANT CURRENT_ROLE TO app@localhost;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT Role FROM mysql.roles_mapping WHERE User = 'app';
-- Expected: reader
-- Actual: no rows
