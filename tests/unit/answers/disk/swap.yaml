case: a disk with active swap counts as a system disk
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/sdb]
answer: |
  kernel
   btrfs
   xfs
   dm
   thin
  disks
   {
    "blockdevices": [
     {
      "name": "/dev/sdb",
      "kname": "/dev/sdb",
      "type": "disk",
      "size": 10737418240,
      "ro": false,
      "rm": false,
      "mountpoint": "[SWAP]"
     }
    ]
   }
  signatures
   = /dev/sdb 0
   TYPE=swap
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
  size: 10737418240
  content: [swap]
  unfinished: false
  ignores_partitions: false
  mounts: ['[SWAP]']
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: true
  shared: ''
