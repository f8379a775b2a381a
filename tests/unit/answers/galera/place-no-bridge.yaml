case: a container that is not attached to the bridge
probe: swarmbook.components.galera.sql:container_address_probe
arguments: [galera_sw1]
answer: |
  address
   <no value>
gives: {address: '', ended: ''}
