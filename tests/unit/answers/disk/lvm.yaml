case: swarmbook's layers up to the logical volume, without a file system
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/sdb]
answer: "kernel\n btrfs\n xfs\n dm\n thin\ndisks\n {\n  \"blockdevices\": [\n   {\n    \"name\": \"/dev/sdb\",\n    \"kname\": \"/dev/sdb\",\n    \"type\": \"disk\",\n    \"size\": 10737418240,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null,\n    \"children\": [\n     {\n      \"name\": \"/dev/sdb1\",\n      \"kname\": \"/dev/sdb1\",\n      \"type\": \"part\",\n      \"size\": 9663676416,\n      \"ro\": false,\n      \"rm\": false,\n      \"mountpoint\": null,\n      \"children\": [\n       {\n        \"name\": \"/dev/mapper/docker-data\",\n        \"kname\": \"/dev/mapper/docker-data\",\n        \"type\": \"lvm\",\n        \"size\": 9663676416,\n        \"ro\": false,\n        \"rm\": false,\n        \"mountpoint\": null\n       }\n      ]\n     }\n    ]\n   }\n  ]\n }\nsignatures\n = /dev/sdb 0\n PTTYPE=gpt\n = /dev/sdb1 0\n PART_ENTRY_NAME=swarmbook-docker\n TYPE=LVM2_member\n = /dev/mapper/docker-data 2\n \npartscan\npvs\n   /dev/sdb1|docker\nlvs\n   docker|data|linear|active\nids\nfstab\nmount\nunder\n ext4 /dev/sda1\nguard\noccupied\n"
gives:
  device: /dev/sdb
  size: 10737418240
  content: ['gpt:swarmbook-docker', LVM2_member, 'vg:docker', 'lv:data']
  unfinished: false
  ignores_partitions: false
  mounts: []
  options: ''
  fstab: ''
  has_mount_dependency: false
  mount_point_has_files: false
  system: false
  shared: ''
