case: the member's container has exited
probe: swarmbook.components.galera.sql:container_address_probe
arguments: [galera_sw1]
answer: |
  ended
   Exited (1) 3 minutes ago
gives: {address: '', ended: Exited (1) 3 minutes ago}
