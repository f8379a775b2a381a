case: a derivative distribution that names its base
observed:
  sw1: {release: {ID: linuxmint, VERSION_ID: "22", ID_LIKE: ubuntu debian}, installed: [fdisk, lvm2, ca-certificates]}
changes:
  - {host: sw1, action: install, things: [btrfs-progs]}
