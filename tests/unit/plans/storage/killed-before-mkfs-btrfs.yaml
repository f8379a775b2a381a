case: killed after creating the partition table of a btrfs layout
params: {storage_layout: btrfs}
observed:
  sw1: {content: "gpt:swarmbook-docker"}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, btrfs, 'btrfs:docker'], because: finished}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
