case: the parameters explicitly accept the old version
params: {consul_source: debian}
observed:
  nodes:
    sw1: {config: {but: {}}, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  tokens: wanted
  version: [1, 8, 7]
changes: []
