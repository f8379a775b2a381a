case: killed between creating and mounting the file system
observed:
  sw1: {content: LVM lv:data btrfs:docker, uuid: u1}
changes:
  - {host: sw1, action: mount, things: [/dev/disk/second, /var/lib/docker]}
