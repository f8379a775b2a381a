case: a restore has placed data; the cluster is bootstrapped from it, and the others join
observed:
  members:
    sw1: {data: true, bootstrapped: true, marker_consumed: true, restored: 1a2b3c4d5e6f, position: "u9:0"}
    sw2: {}
    sw3: {}
changes:
  - {host: sw1, action: found-restored, things: [1a2b3c4d]}
  - {host: sw2, action: join-cluster}
  - {host: sw3, action: join-cluster}
