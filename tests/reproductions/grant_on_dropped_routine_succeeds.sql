-- Galera: GRANT on a dropped routine succeeds on a node whose thread still has the routine in its cache
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
CREATE PROCEDURE p() DO 1;
CALL p();

-- On node 1, connection 2:
DROP PROCEDURE p;

-- On node 1:
GRANT EXECUTE ON PROCEDURE p TO app@localhost;
-- Expected: error 1305 or a refusal
-- Actual: success

-- On node 2:
SELECT COUNT(*) FROM mysql.procs_priv WHERE User = 'app';
-- Expected: the same as on node 1
-- Actual: not the same as on node 1
