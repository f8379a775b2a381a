case: an answer that was cut off
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: |-
  services
   consul_server
   galera_sw1
  swarm
   active
  containers
refused: true
