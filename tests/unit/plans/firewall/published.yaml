case: a published database port also admits its clients
params: {firewall: always, nodes: [sw1], mariadb_port: 3306, mariadb_clients: [10.1.0.0/16, 192.0.2.7/32]}
observed: {sw1: {}}
changes:
  - {host: sw1, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers, '3306/tcp for the nodes, their own containers, 10.1.0.0/16, 192.0.2.7/32']}
