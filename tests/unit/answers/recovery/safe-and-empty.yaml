case: marked safe to bootstrap, but without a cluster UUID (mariadb-operator 1701)
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 00000000-0000-0000-0000-000000000000
   seqno -1
  view
   0
gives: {data: true, position: null, transfer_interrupted: true}
