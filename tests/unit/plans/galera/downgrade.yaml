case: the parameters specify an earlier series than the members run
params: {mariadb_version: 10.11}
observed:
  members:
    sw1: {serves: true, spec: old, wsrep: {state: Synced, component: Primary, ready: true, series: "10.11"}}
    sw2: {serves: true, wsrep: {state: Synced, component: Primary, ready: true, series: "11.8"}}
error: UsageError
code: no-downgrade
says: ["10.11", "11.8", "where:    sw2"]
