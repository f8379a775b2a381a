case: an invalid list of tables
probe: swarmbook.phases.galera.tables:unsafe_tables_probe
arguments: [galera_sw1]
answer: |
  rows
   {"app": 1}
   whole
refused: true
