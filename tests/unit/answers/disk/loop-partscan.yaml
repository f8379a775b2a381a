case: a loop device with partition scanning
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/sdb]
answer: "kernel\n btrfs\n xfs\n dm\n thin\ndisks\n {\n  \"blockdevices\": [\n   {\n    \"name\": \"/dev/sdb\",\n    \"kname\": \"/dev/sdb\",\n    \"type\": \"loop\",\n    \"size\": 10737418240,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null\n   }\n  ]\n }\nsignatures\n = /dev/sdb 2\n \npartscan\n 1\nids\nfstab\nmount\nunder\n ext4 /dev/sda1\nguard\noccupied\n"
gives:
  device: /dev/sdb
  size: 10737418240
  content: []
  unfinished: false
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
