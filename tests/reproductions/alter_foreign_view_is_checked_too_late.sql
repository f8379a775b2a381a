-- Galera: ALTER VIEW on another account's view is denied on its own node, and succeeds on the others
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;
CREATE VIEW v AS SELECT 1 AS n;

-- On node 1, as app:
ALTER VIEW v AS SELECT 2 AS n;
-- Expected: error 1227 or success or a refusal
-- Actual: error 1227

-- On node 2:
SELECT n FROM v;
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
