case: the secret with the servers' keys was replaced; secrets of another stack or without a hash are kept
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  more_secrets: [consul-server-0123456789, theirs-consul-server-0123456789, consul-server-by-hand]
  tokens: wanted
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: remove-secrets, things: [consul-server-0123456789]}
