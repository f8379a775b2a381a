-- Galera: each node computes an event's schedule by itself
--
-- The other nodes lack the session's variables. RAND() and the variables of a stored program have the same effect.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET @days = 5;
CREATE EVENT e ON SCHEDULE EVERY COALESCE(@days, 1) DAY DO DO 1;
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT INTERVAL_VALUE FROM information_schema.EVENTS;
-- Expected: 5
-- Actual: 1
