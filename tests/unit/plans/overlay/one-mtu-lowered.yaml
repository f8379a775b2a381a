case: one node's MTU was lowered after the network was created
observed:
  routes: {sw1: [], sw2: []}
  mtu: {sw1: 1500, sw2: 1400}
  network: {subnet: 10.200.0.0/24, mtu: 1450, driver: overlay}
error: WorldError
says: ["sw1: MTU 1500, sw2: MTU 1400", "--only 06"]
