case: passwords from an earlier version and a replaced token are removed from the swarm; another database's are kept
observed:
  more_secrets: [galera-root-password-0123456789, galera-password-0123456789, galera-consul-token-0123456789, shop-password-0123456789]
  members: {sw1: {serves: true, marker_consumed: true}, sw2: {serves: true}, sw3: {serves: true}}
changes:
  - {host: cluster, action: remove-secrets, things: [galera-consul-token-0123456789, galera-password-0123456789, galera-root-password-0123456789]}
