case: foreign partitions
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
        "name": "/dev/sdb1",
        "kname": "/dev/sdb1",
        "type": "part",
        "size": 5368709120,
        "ro": false,
        "rm": false,
        "mountpoint": null
       },
       {
        "name": "/dev/sdb2",
        "kname": "/dev/sdb2",
        "type": "part",
        "size": 4294967296,
        "ro": false,
        "rm": false,
        "mountpoint": "/home"
       }
      ]
     }
    ]
   }
  signatures
   = /dev/sdb 0
   PTTYPE=gpt
   = /dev/sdb1 0
   TYPE=vfat
   PART_ENTRY_NAME=EFI
   = /dev/sdb2 0
   TYPE=ext4
   LABEL=home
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
  content: ['gpt (2 partitions: vfat, ext4 home)']
  unfinished: false
  ignores_partitions: false
  mounts: [/home]
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
