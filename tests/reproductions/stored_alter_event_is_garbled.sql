-- Galera: ALTER EVENT in a stored procedure is replicated from freed memory
--
-- The server builds the replicated text from pointers into the text that it parsed when it loaded the procedure.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE EVENT e ON SCHEDULE AT '2036-01-01' DO DO 1;
CREATE PROCEDURE postpone() ALTER EVENT e ON SCHEDULE AT '2037-01-01';
CALL postpone();
ALTER EVENT e ON SCHEDULE AT '2036-06-01';
-- This statement reuses the freed memory.
SELECT COUNT(*) FROM information_schema.COLUMNS;
CALL postpone();

-- On node 2:
SELECT YEAR(EXECUTE_AT) FROM information_schema.EVENTS;
-- Expected: 2037
-- Actual: 2036
