case: updates are applied before missing packages are installed
params: {system_update: true}
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}, installed: [fdisk, lvm2, ca-certificates], updates: 7}
  sw2: {release: {ID: debian, VERSION_ID: "13"}, installed: [fdisk, lvm2, btrfs-progs, ca-certificates]}
changes:
  - {host: sw1, action: update, because: "pending updates: 7"}
  - {host: sw1, action: install, things: [btrfs-progs]}
