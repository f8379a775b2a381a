case: generic hosts get a firewall, and therefore nftables
params: {provider: generic, nodes: [sw1]}
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}, installed: [btrfs-progs, ca-certificates], disk: {kernel: [btrfs], ignores_partitions: true}}
changes:
  - {host: sw1, action: install, things: [nftables]}
