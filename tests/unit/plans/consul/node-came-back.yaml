case: nodes are back and their agents have not started yet; a drained node is not awaited
observed:
  nodes:
    sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}
    sw2: {config: wanted, files: wanted, label: server, image: true}
    sw3: {config: wanted, files: wanted, label: server, image: true, drained: true}
    sw4: {role: client, config: wanted, files: wanted, stale: [key.pem], label: client, image: true}
  specs: wanted
  secrets: wanted
  tokens: wanted
  leader: "10.9.0.1:8300"
changes:
  - {host: sw2, action: await-agent, things: [consul_server]}
  - {host: sw4, action: put-files, things: [/etc/swarmbook/consul/key.pem]}
  - {host: sw4, action: await-agent, things: [consul_client]}
