case: killed during mkfs.xfs, as the superblock shows
params: {storage_layout: lvm-xfs}
observed:
  sw1: {content: ["gpt:swarmbook-docker", "LVM2_member", "vg:docker", "lv:data", "xfs:docker (unfinished)"]}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-xfs, 'xfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
