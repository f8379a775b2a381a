case: the deployed services differ from the stack file
observed:
  nodes: {sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}}
  specs: {server: "0000", client: "0000"}
  secrets: wanted
  tokens: wanted
changes:
  - {host: cluster, action: deploy, things: [consul_server], because: its definition has changed}
  - {host: cluster, action: deploy, things: [consul_client], because: its definition has changed}
