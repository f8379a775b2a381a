case: a truncated list of tables gives no result
probe: swarmbook.phases.galera.tables:unsafe_tables_probe
arguments: [galera_sw1]
answer: |
  rows
   ["app", "m", "MyISAM", true]
gives: null
