case: a complete installation; a foreign file is not listed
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
  engine
   absent
gives:
  engine_running: true
  services: [consul_server, galera_sw1]
  swarm: true
  containers: [consul_server.abc.def, galera_sw1.1.xyz, probe]
  volumes: [consul_data, galera-data]
  images: ['swarmbook/consul:1', 'swarmbook/galera:1']
  data: /srv/galera
  files: [/etc/docker/swarmbook, /etc/swarmbook]
  engine_before: absent
  user_objects: []
  running: false
  mounts: []
  firewall: true
