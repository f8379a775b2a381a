case: auto-detection selects neither of two empty disks
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: ['']
answer: "kernel\n btrfs\n xfs\n dm\n thin\ndisks\n {\n  \"blockdevices\": [\n   {\n    \"name\": \"/dev/sda\",\n    \"kname\": \"/dev/sda\",\n    \"type\": \"disk\",\n    \"size\": 21474836480,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null,\n    \"children\": [\n     {\n      \"name\": \"/dev/sda1\",\n      \"kname\": \"/dev/sda1\",\n      \"type\": \"part\",\n      \"size\": 20401094656,\n      \"ro\": false,\n      \"rm\": false,\n      \"mountpoint\": \"/\"\n     }\n    ]\n   },\n   {\n    \"name\": \"/dev/sdb\",\n    \"kname\": \"/dev/sdb\",\n    \"type\": \"disk\",\n    \"size\": 10737418240,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null\n   },\n   {\n    \"name\": \"/dev/sdc\",\n    \"kname\": \"/dev/sdc\",\n    \"type\": \"disk\",\n    \"size\": 10737418240,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null\n   }\n  ]\n }\nsignatures\n = /dev/sda 0\n PTTYPE=gpt\n = /dev/sda1 0\n TYPE=ext4\n = /dev/sdb 2\n \n = /dev/sdc 2\n \npartscan\nids\nfstab\nmount\nunder\n ext4 /dev/sda1\nguard\noccupied\n"
gives:
  device: ''
  candidates: ['/dev/sda (20 GiB, system disk)', '/dev/sdb (10 GiB, empty)', '/dev/sdc (10 GiB, empty)']
  dispensable: false
