case: objects and mounts that the user added later are foreign
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
  swarm
  containers
   blog/running//
   other/exited/lab2/
  volumes
   blog//
   consul_data//consul
   other/lab2/
   web_data//web
  images
   swarmbook/galera:1
   wordpress:6
  kept
  data
  files
  mounts
   /
   /var/lib/docker
   /var/lib/docker/overlay2/abc/merged
   /var/lib/docker/containers/abc/mounts/shm
   /var/lib/docker/volumes/blog/_data
   /var/lib/dockers
   /srv
  wall
  engine
   absent
gives:
  containers: []
  volumes: [consul_data]
  images: ['swarmbook/galera:1']
  user_objects: [container blog, container other, image wordpress:6, volume blog, volume other, volume web_data]
  running: true
  mounts: [/var/lib/docker/volumes/blog/_data]
