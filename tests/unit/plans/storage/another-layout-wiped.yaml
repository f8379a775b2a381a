case: a different swarmbook layout that may be wiped
params: {storage_layout: lvm-xfs, wipe_disks: [sw1]}
observed:
  sw1: {content: [gpt:swarmbook-docker, btrfs:docker]}
changes:
  - {host: sw1, action: wipe-disk, things: [/dev/disk/second, 'gpt:swarmbook-docker', 'btrfs:docker'], word: DESTROY}
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-xfs, 'gpt:swarmbook-docker', LVM2_member, 'vg:docker', 'lv:data', 'xfs:docker']}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
