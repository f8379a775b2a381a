case: another file system is mounted at the mount point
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
   PTTYPE=gpt
   = /dev/sdb1 0
   PART_ENTRY_NAME=swarmbook-docker
   TYPE=btrfs
   LABEL=docker
   UUID=u-7
  partscan
  ids
  fstab
   UUID=u-8 defaults
  mount
   u-8 rw
  under
   ext4 /dev/sda1
  guard
  occupied
gives:
  device: /dev/sdb
  size: 10737418240
  content: ['gpt:swarmbook-docker', 'btrfs:docker']
  unfinished: false
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
  uuid: u-7
  foreign_fstab_entry: UUID=u-8 defaults
  foreign_mount: ext4 /dev/sda1
