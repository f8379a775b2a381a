case: an existing network is not changed
observed:
  routes: {sw1: [], sw2: []}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: true}
  network: {subnet: 10.200.0.0/24, mtu: 1450, driver: overlay}
changes: []
