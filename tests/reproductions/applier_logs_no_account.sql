-- Galera: an applier's binary log lacks the account that sent a statement
--
-- On a replica of that node, or after a restore from its log, a new role has an empty account as its admin.
-- The standalone server has its own server_id. Node 2 listens on 127.0.0.1:3302.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: log_bin=binlog log_slave_updates

-- On the standalone server:
CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 3302, MASTER_USER = 'root', MASTER_SSL = 0, MASTER_USE_GTID = no;
START SLAVE;

-- On node 1:
CREATE ROLE reader;
CREATE TABLE marker (id INT PRIMARY KEY);

-- On the standalone server:
-- Poll:
SHOW TABLES;
-- Result: marker
SELECT User, Host FROM mysql.roles_mapping WHERE Role = 'reader';
-- Expected: root, localhost
-- Actual: '', ''
