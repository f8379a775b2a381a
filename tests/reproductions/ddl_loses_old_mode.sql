-- Galera: appliers read the character set utf8 without the session's old_mode
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
SET old_mode = '';
CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9) CHARSET utf8);
-- Expected: success or a refusal
-- Actual: success

-- On node 2:
SELECT CHARACTER_SET_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'test' AND COLUMN_NAME = 's';
-- Expected: utf8mb4
-- Actual: utf8mb3
