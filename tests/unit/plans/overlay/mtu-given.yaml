case: the MTU from the parameters is used
params: {overlay_mtu: 1300, overlay_network: data, overlay_subnet: 172.31.0.0/20}
observed:
  routes: {sw1: []}
  mtu: {sw1: 9000}
changes:
  - {host: cluster, action: create-network, things: [data, 172.31.0.0/20, '1300']}
