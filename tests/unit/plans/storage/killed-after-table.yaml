case: killed after creating the partition table
observed:
  sw1: {content: [gpt:swarmbook-docker]}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-btrfs, LVM2_member, 'vg:docker', 'lv:data', 'btrfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
