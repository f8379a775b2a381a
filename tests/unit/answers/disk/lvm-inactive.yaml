case: an inactive logical volume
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
   TYPE=LVM2_member
  partscan
  pvs
     /dev/sdb1|docker
  lvs
     docker|data|linear|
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
  content: ['gpt:swarmbook-docker', LVM2_member, 'vg:docker', 'lv:data']
  unfinished: true
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
