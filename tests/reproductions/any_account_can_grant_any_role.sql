-- Galera: an account without ADMIN OPTION can grant itself any role on the other nodes
--
-- The statement is replicated before the check, which appliers skip.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE ROLE mighty;
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;

-- On node 1, as app:
GRANT mighty TO app@localhost;
-- Expected: error 1698 or a refusal
-- Actual: error 1698

-- On node 2:
SELECT Role FROM mysql.roles_mapping WHERE User = 'app';
-- Expected: no rows
-- Actual: mighty
