case: a crash, after which the server does not open the data
probe: swarmbook.phases.recovery.standing:standing_on
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 11111111-2222-3333-4444-555555555555
   seqno -1
   safe_to_bootstrap 0
  view
   3
  view_id
   3 3cf83ad3-fda9-11f1-b1cb-6a44b87e2308 3
  running
   aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  position
    recovered
  wsrep
gives: {data: true, position: null, unreadable: true, view: 3}
