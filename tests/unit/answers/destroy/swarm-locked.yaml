case: a manager that asks for its unlock key is in a swarm
probe: swarmbook.phases.destroy.probe:remains_on
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
  swarm
   locked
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
