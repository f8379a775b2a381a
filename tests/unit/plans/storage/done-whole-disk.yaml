case: an earlier release formatted the whole disk; only the outdated settings are changed
observed:
  sw1: {content: btrfs:docker, uuid: u1, mounts: [/var/lib/docker], options: "rw,relatime", fstab: defaults}
  sw2: {content: btrfs:docker, uuid: u1, mounts: [/var/lib/docker], options: "rw,noatime", fstab: noatime}
  sw3: {content: btrfs:docker, done: "noatime"}
changes:
  - {host: sw1, action: remount, things: [/dev/disk/second, noatime]}
  - {host: sw2, action: fstab, things: [/dev/disk/second, 'noatime,nofail,x-swarmbook']}
