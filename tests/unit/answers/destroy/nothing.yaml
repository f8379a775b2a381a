case: nothing is left
probe: swarmbook.phases.destroy.probe:installation_probe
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
gives:
  engine_running: true
  services: []
  swarm: false
  containers: []
  volumes: []
  images: []
  data: ''
  files: []
  engine_before: null
