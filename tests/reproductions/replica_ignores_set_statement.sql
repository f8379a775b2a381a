-- Galera: a node that is an asynchronous replica ignores SET STATEMENT for DDL, but the other nodes apply it
--
-- The standalone server has its own server_id, and listens on 127.0.0.1:3300.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15 log_bin=binlog log_slave_updates

-- On node 1:
CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 3300, MASTER_USER = 'root', MASTER_SSL = 0, MASTER_USE_GTID = no;
START SLAVE;

-- On the standalone server:
CREATE TABLE t (day DATE PRIMARY KEY);
INSERT INTO t VALUES ('2021-01-01');
SET STATEMENT default_week_format = 3 FOR ALTER TABLE t ADD week INT DEFAULT (WEEK(day));
SELECT week FROM t;
-- Result: 53

-- On node 1:
-- Poll:
SELECT week FROM t;
-- Expected: 53
-- Actual: 0

-- On node 2:
SELECT week FROM t;
-- Result: 53
