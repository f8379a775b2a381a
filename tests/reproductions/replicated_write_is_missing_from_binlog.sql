-- Galera: with sql_log_bin = 0, a write is replicated and logged by every node but its own
--
-- A point-in-time restore from that node's binary log lacks a row that the whole cluster has.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 log_bin=binlog log_slave_updates

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY);
SET @position = @@gtid_binlog_pos;
SET sql_log_bin = 0;
INSERT INTO t VALUES (1);
SELECT IF(@@gtid_binlog_pos = @position, 'not logged', 'logged');
-- Expected: logged
-- Actual: not logged

-- On node 2:
SELECT id FROM t;
-- Result: 1
