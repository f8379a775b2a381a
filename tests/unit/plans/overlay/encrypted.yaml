case: every kernel has ESP, so a new network is encrypted and its MTU is reduced by the ESP overhead
observed:
  routes: {sw1: [10.9.0.0/24], sw2: []}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: true}
changes:
  - {host: cluster, action: create-network, things: [backend, 10.200.0.0/24, "1424", encrypted]}
