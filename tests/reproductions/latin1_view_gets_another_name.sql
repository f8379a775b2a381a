-- Galera: a view or routine with a non-ASCII name gets another name on the other nodes if the client uses latin1
--
-- The server replicates the name in UTF-8, but the event declares the client's character set.
-- This file is in UTF-8, so the name has two latin1 characters.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET NAMES latin1;
CREATE VIEW `é` AS SELECT 1;
-- Expected: success or a refusal
-- Actual: success
CREATE PROCEDURE `é`() DO 1;

-- On node 2:
SELECT CHAR_LENGTH(TABLE_NAME) FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'test';
-- Expected: 2
-- Actual: 4
SELECT CHAR_LENGTH(name) FROM mysql.proc WHERE db = 'test';
-- Expected: 2
-- Actual: 4
