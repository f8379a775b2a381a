case: there was none
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  ended
gives: {address: '', ended: ''}
