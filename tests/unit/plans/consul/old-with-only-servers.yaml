case: an old version is safe if the CA issues only server certificates
observed:
  nodes: {sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}}
  specs: wanted
  secrets: wanted
  tokens: wanted
  version: [1, 8, 7]
changes: []
