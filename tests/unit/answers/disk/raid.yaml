case: a member of a RAID array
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
      "mountpoint": null,
      "children": [
       {
        "name": "/dev/md0",
        "kname": "/dev/md0",
        "type": "raid1",
        "size": 9663676416,
        "ro": false,
        "rm": false,
        "mountpoint": "/srv"
       }
      ]
     }
    ]
   }
  signatures
   = /dev/sdb 0
   TYPE=linux_raid_member
   LABEL=host:0
   UUID=u-2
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
  content: ['linux_raid_member host:0 u-2']
  unfinished: false
  ignores_partitions: false
  mounts: [/srv]
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
