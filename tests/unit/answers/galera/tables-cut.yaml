case: a list that broke off says nothing
probe: swarmbook.components.galera.tables:tables_of
arguments: [galera_sw1]
answer: |
  rows
   ["app", "m", "MyISAM", true]
gives: null
