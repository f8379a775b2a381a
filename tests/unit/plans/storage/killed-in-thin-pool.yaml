case: killed while creating the thin pool
params: {storage_layout: lvm-thin, storage_driver: devicemapper}
observed:
  sw1: {content: ["gpt:swarmbook-docker", "LVM2_member", "vg:docker", "lv:thinpool (unfinished)"]}
changes:
  - {host: sw1, action: lay-out, things: [/dev/disk/second, lvm-thin, 'lv:thinpool'], because: finished}
