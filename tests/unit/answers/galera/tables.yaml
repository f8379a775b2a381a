case: tables that are not replicated, and one without a primary key
probe: swarmbook.phases.galera.tables:unsafe_tables_probe
arguments: [galera_sw1]
answer: |
  rows
   ["app", "m", "MyISAM", true]
   ["app", "it's \"x\"", "InnoDB", true]
   whole
gives: [{database: app, table: m, engine: MyISAM, convertible: true}, {database: app, table: "it's \"x\"", engine: InnoDB, convertible: true}]
