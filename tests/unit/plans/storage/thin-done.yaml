case: a thin pool, second run
params: {storage_layout: lvm-thin, storage_driver: devicemapper}
observed:
  sw1: {content: LVM lv:thinpool}
changes: []
