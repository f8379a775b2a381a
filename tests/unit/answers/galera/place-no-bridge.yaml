case: a container that is not attached to the bridge
probe: swarmbook.components.galera.sql:place_of
arguments: [galera_sw1]
answer: |
  address
   <no value>
gives: {address: '', ended: ''}
