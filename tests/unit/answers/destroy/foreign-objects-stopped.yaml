case: only swarmbook's containers run; the engine's own mounts are not foreign mounts
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: |
  up
   yes
  services
   consul_server
  swarm
   active
  containers
   blog/exited//
   galera_sw1.1.x/running//galera_sw1
   probe/running/lab/
  volumes
   data/lab/with/slashes
  images
  kept
  data
  files
  mounts
   /var/lib/docker
   /var/lib/docker/overlay2/abc
   /var/lib/docker/rootfs/overlayfs/abc
   /var/lib/docker/containers/abc/shm
   /var/lib/docker/btrfs
   /var/lib/docker/btrfs/subvolumes/abc
   /var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/1/fs
   /var/lib/containerd/mine
  wall
  engine
   absent
gives:
  containers: [galera_sw1.1.x, probe]
  volumes: [data]
  user_objects: [container blog]
  running: false
  mounts: [/var/lib/containerd/mine]
