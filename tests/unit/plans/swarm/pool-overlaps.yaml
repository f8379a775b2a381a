case: the address pool overlaps a node's network
observed:
  local: {sw1: [inactive, ""], sw2: [inactive, ""], sw3: [inactive, ""]}
  routes: {sw1: [10.9.0.0/24], sw2: [10.9.0.0/24, 10.201.44.0/24]}
error: UsageError
says: ["sw2", "10.201.0.0/16", "10.201.44.0/24", "swarm_address_pool: 10.202.0.0/16"]
