case: foreign data is wiped on the named node only
params: {wipe_disks: [sw1]}
observed:
  sw1: {content: ext4 photos u9, mounts: [/photos], kernel: [btrfs], ignores_partitions: true}
changes:
  - {host: sw1, action: wipe-disk, things: [/dev/disk/second, ext4 photos u9], word: DESTROY}
  - {host: sw1, action: lay-out, things: [/dev/disk/second, btrfs, 'btrfs:docker']}
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
