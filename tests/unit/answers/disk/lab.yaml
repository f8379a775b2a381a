case: a lab machine; recorded
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/disk/by-id/lab-second-disk]
answer: |
  kernel
   btrfs
   xfs
  disks
   {
      "blockdevices": [
         {
            "name": "/dev/loop2",
            "kname": "/dev/loop2",
            "type": "loop",
            "size": 10737418240,
            "ro": false,
            "rm": false,
            "mountpoint": "/var/lib/docker"
         }
      ]
   }
  signatures
   = /dev/loop2 0
   DEVNAME=/dev/loop2
   LABEL=docker
   UUID=86e75644-3c18-4330-a56a-d0188e846cd4
   UUID_SUB=38c1101b-4437-4954-b198-5b63642337e8
   FSBLOCKSIZE=4096
   BLOCK_SIZE=4096
   FSLASTBLOCK=2621440
   FSSIZE=10737418240
   TYPE=btrfs
   USAGE=filesystem
  partscan
   0
  ids
   /dev/disk/by-id/lab-second-disk /dev/loop2
  fstab
   UUID=86e75644-3c18-4330-a56a-d0188e846cd4 noatime,autodefrag,nofail,x-swarmbook
  mount
   86e75644-3c18-4330-a56a-d0188e846cd4 rw,noatime,discard=async,space_cache=v2,autodefrag,subvolid=5,subvol=/
  under
   btrfs /dev/loop2
  guard
   [Unit]
   RequiresMountsFor=/var/lib/docker
   AssertPathIsMountPoint=/var/lib/docker
  occupied
gives:
  device: /dev/disk/by-id/lab-second-disk
  size: 10737418240
  content: ['btrfs:docker']
  ignores_partitions: true
  mounts: [/var/lib/docker]
  has_mount_dependency: true
  system: false
  kernel: [btrfs, xfs]
