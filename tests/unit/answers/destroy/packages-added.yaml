case: the packages that swarmbook added on Debian, those changed or requested since, and the disks' contents
probe: swarmbook.components.host.packages:added_packages_probe
arguments: [/dev/disk/by-id/second]
answer: |
  family
   debian
  added
   file /etc/apt/sources.list.d/docker.sources
   purge docker-ce
   purge libc6:i386
   remove lvm2
  claimed
   libc6:i386
  changed
   lvm2 /etc/lvm/lvm.conf
  uses
   /dev/sda ext4
   /dev/sdb LVM2_member
   /dev/sdc LVM2_member
  undone
   /dev/sdb
gives:
  family: debian
  packages: {docker-ce: purge, 'libc6:i386': purge, lvm2: remove}
  files: [/etc/apt/sources.list.d/docker.sources]
  changed: {lvm2: /etc/lvm/lvm.conf}
  manually_installed: ['libc6:i386']
  disks_by_type: {ext4: [/dev/sda], LVM2_member: [/dev/sdb, /dev/sdc]}
  removed_disk: /dev/sdb
