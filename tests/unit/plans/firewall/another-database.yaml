case: another database on the swarm keeps its port and its clients, on a new node as well
params: {firewall: always, nodes: [sw1, sw2], mariadb_port: 3307, mariadb_clients: []}
observed:
  sw1: {stands: true, rules: other, databases: {3306: [10.1.0.0/16]}}
  sw2: {}
changes:
  - {host: sw1, action: wall, because: different rules, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers, '3307/tcp for the nodes, their own containers', '3306/tcp for the nodes, their own containers, 10.1.0.0/16']}
  - {host: sw2, action: wall, things: [2376/tcp for the nodes, 2377/tcp for the nodes, 7946/tcp for the nodes, 7946/udp for the nodes, 4789/udp for the nodes, 8300/tcp for the nodes, 8301/tcp for the nodes, 8301/udp for the nodes, 8302/tcp for the nodes, 8302/udp for the nodes, '8501/tcp for the nodes, their own containers', 53/tcp for their own containers, 53/udp for their own containers, '3307/tcp for the nodes, their own containers', '3306/tcp for the nodes, their own containers, 10.1.0.0/16']}
