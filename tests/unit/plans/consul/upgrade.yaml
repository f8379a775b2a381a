case: the operator sets a newer version
params: {consul_version: 2.0.4}
observed:
  nodes: {sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}}
  specs: {server: "0000", client: "0000"}
  secrets: wanted
  tokens: wanted
  deployed: [1, 22, 5]
  version: [2, 0, 4]
changes:
  - {host: cluster, action: deploy, things: [consul_server], because: its definition has changed}
  - {host: cluster, action: deploy, things: [consul_client], because: its definition has changed}
