case: there is no such disk
probe: swarmbook.components.host.disk_probe:second_disk
arguments: [/dev/sdb]
answer: |
  kernel
   btrfs
   xfs
   dm
   thin
  disks
  signatures
  partscan
  ids
  fstab
  mount
  under
   ext4 /dev/sda1
  guard
  occupied
gives:
  device: /dev/sdb
  size: 0
  content: []
  unfinished: false
  bare: false
  mounts: []
  options: ''
  fstab: ''
  guard: false
  occupied: false
  system: false
  shared: ''
