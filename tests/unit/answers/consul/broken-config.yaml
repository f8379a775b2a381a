case: a configuration that is not valid JSON
probe: swarmbook.components.consul.probe:node_probe
answer: |
  files
   abababababababababababababababababababababababababababababababab  ca.pem
  config
   ew==
  running
   consul_server
  resolver
   nameserver 127.0.0.11
  listeners
   tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=8,fd=6))
refused: true
