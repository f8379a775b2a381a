case: an earlier release wrote the fstab entry without swarmbook's marker
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime", fstab: "noatime,nofail"}
changes:
  - {host: sw1, action: fstab, things: [/dev/disk/second, 'noatime,nofail,x-swarmbook']}
