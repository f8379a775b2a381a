case: swarmbook's file system is mounted at another path
observed:
  sw1: {content: LVM lv:data btrfs:docker, uuid: u1, mounts: [/mnt], fstab: "noatime,nofail,x-swarmbook"}
changes:
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
