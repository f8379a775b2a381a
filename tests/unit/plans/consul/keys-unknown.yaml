case: >-
  Consul does not list its gossip keys, and the servers' keys have changed;
  the keyring is updated before any agent restarts
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: [consul-client-1]
  tokens: wanted
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: secret, things: [consul-server]}
  - {host: cluster, action: gossip-key}
