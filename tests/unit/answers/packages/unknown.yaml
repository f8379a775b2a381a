case: neither dpkg nor rpm
probe: swarmbook.phases.post_provision.software:system_probe
arguments:
- params: {}
answer: |
  os
   ID=alpine
gives:
  release: {ID: alpine}
  installed: []
