case: InnoDB has a position with another cluster UUID
probe: swarmbook.phases.recovery.collect:innodb_position_probe
arguments:
- params: {}
- sw1
- swarmbook/galera:1
answer: |-
  uuid
   11111111-2222-3333-4444-555555555555
  position
   22222222-2222-3333-4444-555555555555:57,0-1-57
gives: null
