# The tests of MariaDB's suite that may fail with our code, although they pass on the stock server.
#
#   page, quote          The line of the manual that explains the difference. A unit test checks that it exists.
#   only_prefer_innodb   The tests must pass with prefer_innodb OFF.
#   tests                SUITE.TEST, or SUITE.TEST,COMBINATION for one combination of a test.

- page: docs/schema.md
  quote: "A sequence with `INCREMENT` and without `NOCACHE`, whose values could repeat after a failover"
  tests:
    - galera.MDEV-37056
    - galera.MDEV-37366
    - galera.galera_sequences
    - galera.galera_sequences_transaction
    - wsrep.wsrep-recover-sequences

- page: docs/schema.md
  quote: "`CREATE TABLE` uses InnoDB even if you specify MyISAM, Aria, MEMORY or CSV."
  only_prefer_innodb: true
  tests:
    - galera.MDEV-22227
    - galera.MDEV-25731
    - galera.MDEV-32549
    - galera.MDEV-34647
    - galera.MDEV-36909
    - galera.enforce_storage_engine
    - galera.enforce_storage_engine2
    - galera.galera_admin
    - galera.galera_aria
    - galera.galera_cache_index
    - galera.galera_can_run_toi
    - galera.galera_create_table_as_select
    - galera.galera_myisam_autocommit
    - galera.galera_myisam_transactions
    - galera.galera_partitioned_tables
    - galera.galera_strict_require_innodb
    - galera.galera_strict_require_primary_key
    - galera.galera_var_gtid_domain_id
    - galera.galera_var_replicate_aria_off
    - galera.galera_var_replicate_aria_on
    - galera.galera_var_replicate_myisam_off
    - galera.galera_var_replicate_myisam_on
    - galera.mariadb_tzinfo_to_sql
    - galera.mdev-22063
    - galera.mdev-30013
    - galera.mdev-30653
    - galera.mdev_10518
    - galera.mysql_tzinfo_to_sql
    - galera.tmp_space_usage
    - galera.wsrep_mode_strict_replication

- page: docs/schema.md
  quote: "or comes from the session's `default_storage_engine`"
  tests:
    - galera.MDEV-29142
    - galera.MDEV-30764
    - galera.galera_max_ws_rows

- page: docs/mariadb.md
  quote: "With binary logs, replicated changes are logged even with `sql_log_bin = 0`."
  tests:
    - galera.galera_as_master
    # This test also creates MyISAM tables.
    - galera.galera_disallow_local_gtid

- page: docs/schema.md
  quote: "`time_zone`, and the time in microseconds"
  tests:
    - galera.galera_gra_log
    # The test prints an offset in the binary log, which the session's settings have moved.
    - galera_sr.MDEV-18585

- page: docs/schema.md
  quote: "| `ALTER PROCEDURE` and `ALTER FUNCTION` | `CREATE OR REPLACE` |"
  tests:
    - galera.MW-416

- page: docs/schema.md
  quote: "`CREATE OR REPLACE TABLE ... SELECT` for a permanent table"
  tests:
    - wsrep.mdev_22681

- page: docs/schema.md
  quote: "and `LIKE` for a temporary table"
  # The test's client uses latin1.
  tests:
    - galera.galera_create_table_like

- page: docs/schema.md
  quote: "`CREATE TABLE ... SELECT` for another engine"
  tests:
    - galera.galera_ctas
    - wsrep.binlog_format

- page: docs/schema.md
  quote: "a transaction or `LOCK TABLES` that writes to InnoDB and to a permanent table of another engine"
  tests:
    - galera.MDEV-30804

- page: docs/schema.md
  quote: "`DISCARD TABLESPACE`, `IMPORT TABLESPACE`, `OPTIMIZE LOCAL`"
  tests:
    - galera.galera_flush_local

- page: docs/schema.md
  quote: "`AUTO` history partitions, and system versioning by transaction ID"
  tests:
    - galera.MDEV-22421
    - galera.versioning_trx_id

- page: docs/schema.md
  quote: "`ROLLBACK TO` in a function or trigger"
  tests:
    - galera.ev51914
