case: servers of a Consul before 1.8.15 take raft from a client agent's certificate (CVE-2021-37219), so there are none
observed:
  nodes: {sw1: {image: true}, sw4: {role: client, image: true}}
  version: [1, 8, 7]
error: WorldError
says: [CVE-2021-37219, sw4 is a client, "Consul 1.8.7", "consul_source: debian", no agent was deployed]
