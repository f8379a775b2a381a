case: a member whose causal read timed out
probe: swarmbook.components.backup.logs:position_probe
arguments: [c0ffee]
answer: |2
  said
   now	1900000000
  oldest
  unlogged
gives: null
