case: Ubuntu with an xfs layout
params: {storage_layout: lvm-xfs}
observed:
  sw1: {release: {ID: ubuntu, VERSION_ID: "22.04", ID_LIKE: debian}}
  sw2: {release: {ID: ubuntu, VERSION_ID: "24.04", ID_LIKE: debian}, installed: [fdisk]}
changes:
  - {host: sw1, action: install, things: [fdisk, lvm2, xfsprogs, ca-certificates]}
  - {host: sw2, action: install, things: [lvm2, xfsprogs, ca-certificates]}
