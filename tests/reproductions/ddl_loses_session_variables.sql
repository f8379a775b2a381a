-- Galera: appliers run DDL without the session variables that decide its result
--
-- default_week_format is one example. Others are div_precision_increment, innodb_strict_mode and alter_algorithm.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (day DATE PRIMARY KEY);
INSERT INTO t VALUES ('2021-01-01');
SET default_week_format = 3;
ALTER TABLE t ADD week INT DEFAULT (WEEK(day));
SELECT week FROM t;
-- Result: 53

-- On node 2:
SELECT week FROM t;
-- Expected: 53
-- Actual: 0
