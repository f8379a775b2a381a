-- Galera: CREATE TABLE ... SELECT gives a non-ASCII column another name on the other nodes if the client uses latin1
--
-- The server replicates the definition in UTF-8, but the event declares the client's character set.
-- This file is in UTF-8, so the name has two latin1 characters.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET NAMES latin1;
CREATE TABLE t (`é` INT PRIMARY KEY) SELECT 1 AS `é`;

-- On node 2:
SELECT CHAR_LENGTH(COLUMN_NAME) FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'test';
-- Expected: 2
-- Actual: 4
