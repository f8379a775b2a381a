case: five nodes, three managers
params: {nodes: [sw1, sw2, sw3, sw4, sw5]}
observed:
  local: {sw1: [inactive, ""], sw2: [inactive, ""], sw3: [inactive, ""], sw4: [inactive, ""], sw5: [inactive, ""]}
changes:
  - {host: sw1, action: init-swarm}
  - {host: sw1, action: label, things: [name=sw1]}
  - {host: sw2, action: join-swarm, things: [manager]}
  - {host: sw2, action: label, things: [name=sw2]}
  - {host: sw3, action: join-swarm, things: [manager]}
  - {host: sw3, action: label, things: [name=sw3]}
  - {host: sw4, action: join-swarm, things: [worker]}
  - {host: sw4, action: label, things: [name=sw4]}
  - {host: sw5, action: join-swarm, things: [worker]}
  - {host: sw5, action: label, things: [name=sw5]}
  - {host: cluster, action: swarm-certificate-days, things: ["1460"]}
