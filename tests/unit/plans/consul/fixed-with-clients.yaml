case: from 1.8.15, 1.9.9 and 1.10.2, servers accept Raft requests only from servers
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  tokens: wanted
  version: [1, 10, 2]
changes: []
