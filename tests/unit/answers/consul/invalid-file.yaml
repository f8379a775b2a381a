case: an unexpected file name
probe: swarmbook.components.consul.probe:node_probe
answer: |
  files
   abababababababababababababababababababababababababababababababab  /etc/shadow
  config
   eyJzZXJ2ZXIiOiB0cnVlfQ==
  running
   consul_server
  resolver
   nameserver 127.0.0.11
  listeners
   tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=8,fd=6))
refused: true
