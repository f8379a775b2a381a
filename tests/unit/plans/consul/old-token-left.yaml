case: a run was killed before the old token was deleted; another program's token is kept
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  tokens: [dns, dns rules before, theirs rules x, agent-sw1, agent-sw4]
  keys: [wanted]
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: remove-token, things: [dns]}
