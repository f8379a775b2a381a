case: a stopped engine whose data folder contains a foreign volume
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
   consul_data
   galera-data
   blog
  data
  files
   /etc/swarmbook
  mounts
  wall
  engine
   absent
gives:
  engine_running: false
  user_objects: [blog in /var/lib/docker]
  running: false
