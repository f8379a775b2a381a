case: generic hosts get a firewall
params: {provider: generic, nodes: [sw1, sw2]}
observed: {sw1: {}, sw2: {}}
changes:
  - {host: sw1, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers]}
  - {host: sw2, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers]}
