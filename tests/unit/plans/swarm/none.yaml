case: three fresh engines
observed:
  local: {sw1: [inactive, ""], sw2: [inactive, ""], sw3: [inactive, ""]}
  routes: {sw1: [10.9.0.0/24], sw2: [10.9.0.0/24], sw3: [10.9.0.0/24]}
changes:
  - {host: sw1, action: init-swarm}
  - {host: sw1, action: label, things: [name=sw1]}
  - {host: sw2, action: join-swarm, things: [manager]}
  - {host: sw2, action: label, things: [name=sw2]}
  - {host: sw3, action: join-swarm, things: [manager]}
  - {host: sw3, action: label, things: [name=sw3]}
  - {host: cluster, action: swarm-certificate-days, things: ["1460"]}
