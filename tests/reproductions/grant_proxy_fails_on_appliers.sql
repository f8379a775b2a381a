-- Galera: GRANT PROXY has no effect on the other nodes
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost, owner@localhost;
GRANT PROXY ON owner@localhost TO app@localhost;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT COUNT(*) FROM mysql.proxies_priv WHERE User = 'app';
-- Expected: 1
-- Actual: 0
