case: a restore placed data on a node that did not bootstrap the cluster
observed:
  members:
    sw1: {}
    sw2: {data: true, restored: 1a2b3c4d5e6f, position: "u9:0"}
changes:
  - {host: sw2, action: found-restored, things: [1a2b3c4d]}
  - {host: sw1, action: join-cluster}
