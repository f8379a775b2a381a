case: a service whose name is a command
probe: swarmbook.components.consul.probe:node_probe
answer: |
  files
   abababababababababababababababababababababababababababababababab  ca.pem
  config
   eyJzZXJ2ZXIiOiB0cnVlfQ==
  running
   x;id
  resolver
   nameserver 127.0.0.11
  listeners
   tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=8,fd=6))
refused: true
