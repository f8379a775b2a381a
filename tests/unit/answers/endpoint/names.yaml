case: both service names, resolved in a container on a node; recorded
probe: swarmbook.phases.endpoint.verify:resolve_names_probe
arguments:
- params: {}
answer: |
  names
   reader 10.200.0.17
   reader 10.200.0.19
   writer 10.200.0.12
   writer 10.200.0.14
gives: {writer: [10.200.0.12, 10.200.0.14], reader: [10.200.0.17, 10.200.0.19]}
