case: an address that is a command
probe: swarmbook.components.galera.sql:container_address_probe
arguments: [galera_sw1]
answer: |
  address
   1.2.3.4; id
refused: true
