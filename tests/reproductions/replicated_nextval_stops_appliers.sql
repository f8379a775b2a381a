-- Galera: the other nodes stop applying changes after one node has replicated a lone NEXTVAL() from another server
--
-- The write set's GTID event is marked as DDL. The applier commits when it has stored the GTID, and then waits forever to commit again.
-- The standalone server has its own server_id, and listens on 127.0.0.1:3300.
--
-- Affects: MariaDB 11.8
-- Nodes: 2
-- Options: log_bin=binlog log_slave_updates binlog_format=ROW wsrep_gtid_mode=ON wsrep_gtid_domain_id=7 wsrep_ignore_apply_errors=0

-- On node 1:
CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 3300, MASTER_USER = 'root', MASTER_SSL = 0, MASTER_USE_GTID = slave_pos;
START SLAVE;

-- On the standalone server:
CREATE SEQUENCE numbers NOCACHE;
DO NEXTVAL(numbers);
CREATE TABLE marker (id INT PRIMARY KEY);

-- On node 1:
-- Poll:
SHOW TABLES LIKE 'marker';
-- Result: marker

-- On node 2:
SET wsrep_sync_wait = 1;
SELECT COUNT(*) FROM marker;
-- Expected: 0
-- Actual: error 1205
