case: a locked manager counts as a swarm member
probe: swarmbook.phases.destroy.probe:installation_probe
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
