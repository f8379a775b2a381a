case: a container id that is a command
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
  ended
   x; rm -rf /
  port
refused: true
