case: btrfs without LVM gets a partition table if the device supports it
params: {storage_layout: btrfs}
observed:
  sw1: {size: 3298534883328}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, btrfs, 'gpt:swarmbook-docker', 'btrfs:docker']}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
