case: killed after creating the logical volume, which is inactive
observed:
  sw1: {content: [gpt:swarmbook-docker, LVM2_member, "vg:docker", "lv:data (unfinished)"]}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-btrfs, 'lv:data', 'btrfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
