case: a record that says something else
probe: swarmbook.phases.destroy.probe:remains_on
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
  swarm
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
   running; rm -rf /
refused: true
