case: a node without Consul
probe: swarmbook.components.consul.probe:node_probe
answer: |
  running
  resolver
   nameserver 127.0.0.11
  listeners
   tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:*
gives:
  config: {}
  files: {}
  running: ''
  listeners:
  - {address: 0.0.0.0, port: '22', line: 'tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:*'}
