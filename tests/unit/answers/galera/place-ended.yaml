case: its container has ended
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  ended
   Exited (1) 3 minutes ago
gives: {address: '', ended: Exited (1) 3 minutes ago}
