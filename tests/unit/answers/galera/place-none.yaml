case: the member has no container
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  ended
gives: {address: '', ended: ''}
