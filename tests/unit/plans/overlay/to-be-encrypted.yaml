case: an existing network cannot be encrypted later
params: {overlay_encrypted: always}
observed:
  routes: {sw1: []}
  mtu: {sw1: 1500}
  esp: {sw1: true}
  network: {subnet: 10.200.0.0/24, mtu: 1450, driver: overlay}
error: WorldError
says: ["backend", "MTU 1424, encrypted", "MTU 1450, not encrypted", "docker network rm backend"]
