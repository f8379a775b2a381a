case: a volume group that spans another disk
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
      "mountpoint": null
     }
    ]
   }
  signatures
   = /dev/sdb 0
   TYPE=LVM2_member
  partscan
  pvs
     /dev/sdb|pool
     /dev/sdc|pool
  lvs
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
  content: [LVM2_member, 'vg:pool']
  unfinished: false
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: pool
