case: truncated output is not treated as an empty disk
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
refused: true
