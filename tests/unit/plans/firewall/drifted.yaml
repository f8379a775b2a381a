case: outdated rules, a modified or flushed table, and a firewall that is not loaded at boot
params: {firewall: always, nodes: [sw1, sw2, sw3, sw4]}
observed:
  sw1: {stands: true, rules: other}
  sw2: {stands: true, intact: false}
  sw3: {stands: true, loaded: false}
  sw4: {stands: true, enabled_at_boot: false}
changes:
  - {host: sw1, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers], because: different rules}
  - {host: sw2, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers], because: changed by hand}
  - {host: sw3, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers], because: not loaded}
  - {host: sw4, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers], because: not enabled at boot}
