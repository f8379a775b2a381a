case: a thin pool; nothing is mounted
params: {storage_layout: lvm-thin, storage_driver: devicemapper}
observed:
  sw1: {mount_point_has_files: true}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-thin, 'gpt:swarmbook-docker', LVM2_member, 'vg:docker', 'lv:thinpool']}
