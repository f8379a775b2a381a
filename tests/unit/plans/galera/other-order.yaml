case: galera_nodes in another order on a healthy cluster changes nothing
params: {galera_nodes: [sw2, sw1]}
observed:
  members:
    sw2: {serves: true, bootstrapped: false}
    sw1: {serves: true, bootstrapped: true, marker_consumed: true}
changes: []
