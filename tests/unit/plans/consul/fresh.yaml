case: Consul is not deployed
observed:
  nodes: {sw1: {}, sw2: {}}
changes:
  - {host: cluster, action: secret, things: [consul-server]}
  - {host: cluster, action: secret, things: [consul-client]}
  - {host: sw1, action: images, things: [Consul's image]}
  - {host: sw1, action: put-files, things: [/etc/swarmbook/consul/ca.pem, /etc/swarmbook/consul/cert.pem, /etc/swarmbook/consul/key.pem, /etc/swarmbook/consul/node.json, /etc/swarmbook/consul/tokens.json]}
  - {host: sw1, action: label, things: [consul=server]}
  - {host: sw2, action: images, things: [Consul's image]}
  - {host: sw2, action: put-files, things: [/etc/swarmbook/consul/ca.pem, /etc/swarmbook/consul/cert.pem, /etc/swarmbook/consul/key.pem, /etc/swarmbook/consul/node.json, /etc/swarmbook/consul/tokens.json]}
  - {host: sw2, action: label, things: [consul=server]}
  - {host: cluster, action: deploy, things: [consul_server]}
  - {host: cluster, action: deploy, things: [consul_client]}
  - {host: cluster, action: token, things: [dns]}
  - {host: cluster, action: token, things: [agent-sw1]}
  - {host: cluster, action: token, things: [agent-sw2]}
