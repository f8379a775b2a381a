case: auto-detection never selects a disk with data
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: ['']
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
      "name": "/dev/sda",
      "kname": "/dev/sda",
      "type": "disk",
      "size": 21474836480,
      "ro": false,
      "rm": false,
      "mountpoint": null,
      "children": [
       {
        "name": "/dev/sda1",
        "kname": "/dev/sda1",
        "type": "part",
        "size": 20401094656,
        "ro": false,
        "rm": false,
        "mountpoint": "/"
       }
      ]
     },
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
   = /dev/sda 0
   PTTYPE=gpt
   = /dev/sda1 0
   TYPE=ext4
   = /dev/sdb 0
   TYPE=ext4
   LABEL=photos
  partscan
  ids
  fstab
  mount
  under
   ext4 /dev/sda1
  guard
  occupied
gives:
  device: ''
  size: 0
  candidates: ['/dev/sda (20 GiB, system disk)', '/dev/sdb (10 GiB, ext4 photos)']
  dispensable: true
