case: a disk with a foreign ext4 file system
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
      "mountpoint": "/photos"
     }
    ]
   }
  signatures
   = /dev/sdb 0
   TYPE=ext4
   LABEL=photos
   UUID=u-9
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
  content: [ext4 photos u-9]
  unfinished: false
  ignores_partitions: false
  mounts: [/photos]
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
  uuid: u-9
