case: the member's address as seen from its node; recorded
probe: swarmbook.components.galera.sql:container_address_probe
arguments: [galera_sw1]
answer: |
  address
   172.19.0.3/16
gives: {address: 172.19.0.3, ended: ''}
