case: adding a server changes nothing on the running servers
observed:
  nodes:
    sw1: {config: {but: {retry_join: ["10.9.0.1"], bootstrap_expect: 1}}, files: wanted, label: server, image: true, running: consul_server}
    sw2: {image: true}
  specs: wanted
  secrets: wanted
  tokens: wanted
  leader: "10.9.0.1:8300"
changes:
  - {host: sw2, action: put-files, things: [/etc/swarmbook/consul/ca.pem, /etc/swarmbook/consul/cert.pem, /etc/swarmbook/consul/key.pem, /etc/swarmbook/consul/node.json, /etc/swarmbook/consul/tokens.json]}
  - {host: sw2, action: label, things: [consul=server]}
