case: an earlier release mounted the disk with autodefrag, which is bad for a database
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime,autodefrag"}
changes:
  - {host: sw1, action: remount, things: [/dev/disk/second, noatime]}
