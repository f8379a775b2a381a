case: the network is created with the smallest MTU minus the VXLAN overhead
observed:
  routes: {sw1: [10.9.0.0/24], sw2: [10.9.0.0/24]}
  mtu: {sw1: 1500, sw2: 1450}
changes:
  - {host: cluster, action: create-network, things: [backend, 10.200.0.0/24, '1400']}
