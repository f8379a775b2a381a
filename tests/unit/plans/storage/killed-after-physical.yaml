case: killed after creating the physical volume
observed:
  sw1: {content: [gpt:swarmbook-docker, LVM2_member]}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-btrfs, 'vg:docker', 'lv:data', 'btrfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
