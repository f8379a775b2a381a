case: fresh lab machines, without device-mapper or partitions
observed:
  sw1: {kernel: [btrfs, xfs], ignores_partitions: true}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, btrfs, 'btrfs:docker']}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
