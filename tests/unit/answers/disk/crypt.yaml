case: an encrypted disk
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
        "name": "/dev/mapper/secret",
        "kname": "/dev/mapper/secret",
        "type": "crypt",
        "size": 9663676416,
        "ro": false,
        "rm": false,
        "mountpoint": null
       }
      ]
     }
    ]
   }
  signatures
   = /dev/sdb 0
   TYPE=crypto_LUKS
   UUID=u-1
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
  content: [crypto_LUKS u-1]
  unfinished: false
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
