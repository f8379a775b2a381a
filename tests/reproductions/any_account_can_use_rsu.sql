-- Galera: any account can change the schema of one node alone, because wsrep_OSU_method needs no privilege
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE USER app@localhost;
GRANT ALL ON test.* TO app@localhost;

-- On node 1, as app:
SET wsrep_OSU_method = RSU;
CREATE TABLE t (id INT PRIMARY KEY);

-- On node 2:
SHOW TABLES;
-- Expected: t
-- Actual: no rows
