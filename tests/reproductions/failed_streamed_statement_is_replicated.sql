-- Galera: the other nodes commit the streamed rows of a failed statement if the table has a trigger
--
-- Without the trigger, the server aborts the transaction.
--
-- Affects: MariaDB 10.11 and 11.8
-- Nodes: 2
-- Options: wsrep_sync_wait=15

-- On node 1:
CREATE TABLE t (id INT PRIMARY KEY, n INT);
CREATE TRIGGER fill BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1;
SET wsrep_trx_fragment_unit = 'rows', wsrep_trx_fragment_size = 50;
BEGIN;
INSERT INTO t (id) SELECT seq % 199 FROM seq_1_to_200;
-- Expected: error 1062 or error 1213
-- Actual: error 1062
COMMIT;
-- Expected: success or error 1213
-- Actual: success
SELECT COUNT(*) FROM t;
-- Result: 0

-- On node 2:
SELECT COUNT(*) > 0 FROM t;
-- Expected: 0
-- Actual: 1
