case: an engine that does not run; what it held before the book came stays
probe: swarmbook.phases.destroy.probe:remains_on
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   
  services
   
  swarm
   
  containers
   
  volumes
   
  images
  kept
  data
  files
   /etc/docker/swarmbook
   /etc/swarmbook
  mounts
   /
   /var/lib/docker
  wall
  engine
   held
gives:
  up: false
  services: []
  swarm: false
  containers: []
  volumes: []
  images: []
  files: [/etc/docker/swarmbook, /etc/swarmbook]
  before: held
