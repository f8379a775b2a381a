case: a node on its way into a swarm, which goes on trying until it leaves
probe: swarmbook.phases.destroy.probe:remains_on
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
  swarm
   pending
  containers
  volumes
  images
  kept
  data
  files
  mounts
   /
   /var/lib/docker
  wall
  engine
   absent
gives: {swarm: true}
