case: the member's container has exited
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  ended
   Exited (1) 3 minutes ago
gives: {address: '', ended: Exited (1) 3 minutes ago}
