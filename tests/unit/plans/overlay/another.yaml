case: a network of that name with another subnet
observed:
  routes: {sw1: []}
  mtu: {sw1: 1500}
  network: {subnet: 10.222.0.0/24, mtu: 1450, driver: overlay}
error: WorldError
says: ["overlay, 10.200.0.0/24, MTU 1450", "overlay, 10.222.0.0/24, MTU 1450", "docker network rm backend"]
