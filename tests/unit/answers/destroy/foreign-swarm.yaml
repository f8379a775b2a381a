case: the owner formed another swarm; its services, tasks and volumes stay
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
   consul_server
   galera_sw1
  swarm
   active
  containers
   consul_server.abc.def/running//consul_server
   galera_sw1.1.xyz/exited//galera_sw1
   probe/created/lab/
  volumes
   consul_data//consul
   galera-data/lab/
  images
   swarmbook/galera:1
   swarmbook/consul:1
  kept
  data
   yes
  files
   /etc/swarmbook
   /etc/docker/swarmbook
   /etc/passwd
  mounts
   /
   /var/lib/docker
  wall
   yes
  ownership
   foreign
  engine
   absent
gives:
  services: []
  swarm: false
  containers: [probe]
  volumes: [galera-data]
  user_objects: [container consul_server.abc.def, container galera_sw1.1.xyz, swarm, volume consul_data]
  running: true
