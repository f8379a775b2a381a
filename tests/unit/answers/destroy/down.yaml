case: a stopped engine; the data that predates swarmbook is kept
probe: swarmbook.phases.destroy.probe:installation_probe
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
  engine_running: false
  services: []
  swarm: false
  containers: []
  volumes: []
  images: []
  files: [/etc/docker/swarmbook, /etc/swarmbook]
  engine_before: held
