case: Consul no longer accepts the management token, so its other state cannot be read
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  token_accepted: false
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: token, things: [management]}
  - {host: cluster, action: token, things: [dns]}
  - {host: cluster, action: token, things: [agent-sw1]}
  - {host: cluster, action: token, things: [agent-sw4]}
