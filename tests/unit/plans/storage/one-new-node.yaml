case: a node was added
observed:
  sw1: {content: btrfs:docker, done: "noatime", kernel: [btrfs], ignores_partitions: true}
  sw4: {kernel: [btrfs], ignores_partitions: true}
changes:
  - {host: sw4, action: lay-out, things: [/dev/disk/second, btrfs, 'btrfs:docker']}
  - {host: sw4, action: mount, things: [/dev/disk/second, /var/lib/docker]}
