case: a lab machine, whose disk is not partitioned
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}, installed: [], disk: {kernel: [btrfs], ignores_partitions: true}}
changes:
  - {host: sw1, action: install, things: [btrfs-progs, ca-certificates]}
