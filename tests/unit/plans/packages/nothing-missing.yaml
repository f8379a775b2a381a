case: everything is installed, and updates were not requested
observed:
  sw1: {release: {ID: debian}, installed: [fdisk, lvm2, btrfs-progs, ca-certificates], updates: 4}
changes: []
