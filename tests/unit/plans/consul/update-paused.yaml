case: a container failed once, so the swarm has paused the update
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw4: {role: client, config: wanted, files: wanted, label: client, image: true, running: consul_client}
  specs: wanted
  paused: [server]
  secrets: wanted
  tokens: wanted
  leader: "10.9.0.1:8300"
changes:
  - {host: cluster, action: deploy, things: [consul_server], because: its update was paused}
