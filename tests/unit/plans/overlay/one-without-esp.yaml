case: encryption would isolate the one node whose kernel lacks ESP
observed:
  routes: {sw1: [], sw2: []}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: false}
changes:
  - {host: cluster, action: create-network, things: [backend, 10.200.0.0/24, "1450"]}
