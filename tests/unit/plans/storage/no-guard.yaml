case: nothing prevents the engine from using the unmounted folder
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime", has_mount_dependency: false}
changes:
  - {host: sw1, action: guard, things: [/dev/disk/second]}
