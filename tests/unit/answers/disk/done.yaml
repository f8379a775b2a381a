case: a complete, mounted swarmbook layout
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
        "mountpoint": "/var/lib/docker"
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
   UUID=u-7 noatime,autodefrag,nofail,x-swarmbook
  mount
   u-7 rw,noatime,autodefrag
  under
   btrfs /dev/sdb1
  guard
   [Unit]
   RequiresMountsFor=/var/lib/docker
   AssertPathIsMountPoint=/var/lib/docker
  occupied
gives:
  device: /dev/sdb
  size: 10737418240
  content: ['gpt:swarmbook-docker', 'btrfs:docker']
  unfinished: false
  ignores_partitions: false
  mounts: [/var/lib/docker]
  options: rw,noatime,autodefrag
  fstab: noatime,autodefrag,nofail,x-swarmbook
  has_mount_dependency: true
  mount_point_has_files: false
  system: false
  shared: ''
  uuid: u-7
