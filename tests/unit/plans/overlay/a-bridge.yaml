case: a network with that name exists, but is not an overlay
observed:
  routes: {sw1: []}
  mtu: {sw1: 1500}
  network: {subnet: 10.200.0.0/24, mtu: 1450, driver: bridge}
error: WorldError
says: ["bridge, 10.200.0.0/24"]
