-- Galera: DDL that aborts a session while it parses a trigger leaves a damaged trigger in the table cache
--
-- The parser stops when its session is killed. Later statements on the cached table fail with a syntax error, or crash.
-- This is a race. The trigger is long, so that the DDL is likely to arrive while it is parsed.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2

-- On node 1:
CREATE TABLE other (id INT PRIMARY KEY);
CREATE TABLE t (id INT PRIMARY KEY);
INSERT INTO t VALUES (1);
EXECUTE IMMEDIATE CONCAT('CREATE TRIGGER long_body AFTER UPDATE ON t FOR EACH ROW DO 0', REPEAT(', 0', 100000));

DELIMITER //
-- In the background:
FOR i IN 1..100 DO
  FLUSH LOCAL TABLES t;
  DO SLEEP(i / 5000);
  ALTER TABLE other COMMENT 'changed';
  DO SLEEP(0.05);
END FOR//
DELIMITER ;

-- On node 1, connection 2:
-- Repeat until the background statement ends:
UPDATE other RIGHT JOIN t USING (id) SET t.id = 1;
-- Expected: success or error 1213
-- Actual: error 1064 or a crash

-- On node 1:
-- Wait for the background statement.
-- Expected: success
-- Actual: success or a crash
