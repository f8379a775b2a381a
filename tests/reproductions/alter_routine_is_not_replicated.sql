-- Galera: ALTER PROCEDURE and ALTER FUNCTION are not replicated
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE PROCEDURE p() SQL SECURITY DEFINER DO 1;
ALTER PROCEDURE p SQL SECURITY INVOKER;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT security_type FROM mysql.proc WHERE db = 'test';
-- Expected: INVOKER
-- Actual: DEFINER
