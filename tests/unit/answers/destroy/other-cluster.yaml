case: nothing is removed from a node of another cluster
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
  owner
   shop
  engine
   absent
gives: {other_cluster: shop, services: [], swarm: false, volumes: [], files: [], firewall: false}
