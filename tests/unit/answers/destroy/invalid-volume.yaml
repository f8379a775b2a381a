case: a volume whose name is an option
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
  swarm
  containers
  volumes
   -v /:/host//consul
  images
  kept
  data
  files
  mounts
   /
   /var/lib/docker
  wall
  engine
refused: true
