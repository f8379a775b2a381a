case: the server exited without reporting a position, for example because of damaged data
probe: swarmbook.phases.recovery.collect:innodb_position_probe
arguments:
- params: {}
- sw1
- swarmbook/galera:1
answer: |-
  uuid
   11111111-2222-3333-4444-555555555555
  position
gives: null
