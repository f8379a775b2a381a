case: killed after creating the logical volume
observed:
  sw1: {content: LVM lv:data}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-btrfs, 'btrfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
