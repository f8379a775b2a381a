case: an unknown state in the engine's record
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
   running; rm -rf /
refused: true
