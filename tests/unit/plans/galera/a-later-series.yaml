case: the members run an earlier series than the parameters specify, and are upgraded
params: {mariadb_version: "11.8"}
observed:
  members:
    sw1: {serves: true, spec: old, wsrep: {state: Synced, component: Primary, ready: true, series: "10.11"}}
    sw2: {serves: true, spec: wanted, wsrep: {state: Synced, component: Primary, ready: true, series: "11.8"}}
changes:
  - {host: sw1, action: update-member}
