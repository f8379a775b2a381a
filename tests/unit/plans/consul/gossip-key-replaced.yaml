case: the gossip key was replaced in the cluster's folder, and the agents still accept the old key
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  secrets: wanted
  tokens: wanted
  keys: [the one before]
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: gossip-key}
