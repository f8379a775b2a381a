case: not on the bridge
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  address
   <no value>
gives: {address: '', ended: ''}
