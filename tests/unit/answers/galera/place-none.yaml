case: the member has no container
probe: swarmbook.components.galera.sql:container_address_probe
arguments: [galera_sw1]
answer: |
  ended
gives: {address: '', ended: ''}
