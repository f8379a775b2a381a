case: before 1.8.15, servers accept Raft requests with a client's certificate (CVE-2021-37219), so clients are refused
observed:
  nodes: {sw1: {image: true}, sw4: {role: client, image: true}}
  version: [1, 8, 7]
error: WorldError
says: ["CVE-2021-37219", "sw4", "1.8.7", "consul_source: debian"]
