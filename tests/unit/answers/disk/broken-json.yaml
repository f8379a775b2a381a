case: lsblk was cut off
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/sdb]
answer: "kernel\n btrfs\n xfs\n dm\n thin\ndisks\n {\n  \"block: [\n   {\n    \"name\": \"/dev/sdb\",\n    \"kname\": \"/dev/sdb\",\n    \"type\": \"disk\",\n    \"size\": 10737418240,\n    \"ro\": false,\n    \"rm\": false,\n    \"mountpoint\": null\n   }\n  ]\n }\nsignatures\n = /dev/sdb 2\n \npartscan\nids\nfstab\nmount\nunder\n ext4 /dev/sda1\nguard\noccupied\n"
refused: true
