case: an engine that swarmbook installed is emptied before its disk layout is removed
observed:
  sw1: {volumes: [galera-data], containers: [galera_sw1.1.x2y, galera_sw1.1.z3], files: [/etc/swarmbook], engine_before: absent, disk: /dev/sdb, disk_contents: ["gpt:swarmbook-docker", "btrfs:docker"]}
changes:
  - {host: sw1, action: remove-containers, things: [galera_sw1], word: DESTROY}
  - {host: sw1, action: remove-volumes, things: [galera-data], word: DESTROY}
  - {host: sw1, action: set-back-engine, things: [absent, /var/lib/docker, /var/lib/containerd, /opt/containerd], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw1, action: undo-layout, things: [/dev/sdb, 'gpt:swarmbook-docker', 'btrfs:docker'], word: DESTROY}
