case: Rocky has another package for thin pools
params: {storage_layout: lvm-thin, storage_driver: devicemapper}
observed:
  sw1: {release: {ID: rocky, VERSION_ID: "9.6"}, installed: [util-linux, lvm2, ca-certificates]}
changes:
  - {host: sw1, action: install, things: [device-mapper-persistent-data]}
