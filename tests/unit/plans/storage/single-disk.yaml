case: a host with only a system disk keeps Docker's data there
observed:
  sw1: {device: "", size: 0, dispensable: true, candidates: ["/dev/disk/by-id/ata-A (20 GiB, system disk)"]}
changes: []
