case: a uuid that is a command
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
  position
   uuid $(touch /tmp/x)
   seqno 1
  ended
  port
refused: true
