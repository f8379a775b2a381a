case: auto keeps the existing layout, even if it would now choose another for this kernel
observed:
  sw1: {content: [gpt:swarmbook-docker, btrfs:docker], done: "noatime"}
  sw2: {content: LVM lv:data xfs:docker, done: "noatime,prjquota"}
  sw3: {content: LVM lv:data btrfs:docker, done: "noatime", kernel: [btrfs]}
changes: []
