case: a running server; listeners are not probed in that case
probe: swarmbook.components.consul.probe:node_probe
arguments: [true, server]
answer: |
  files
   abababababababababababababababababababababababababababababababab  ca.pem
  config
   eyJzZXJ2ZXIiOiB0cnVlfQ==
  running
   consul_server
  resolver
   nameserver 127.0.0.11
  listeners
   tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=8,fd=6))
gives:
  config: {server: true}
  files: {ca.pem: abababababababababababababababababababababababababababababababab}
  running: consul_server
  nameservers: [127.0.0.11]
  listeners: []
