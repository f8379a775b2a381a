case: the layout of the detected second disk is removed last; objects that the user added to the engine are listed
observed:
  sw1: {volumes: [galera-data], files: [/etc/swarmbook], engine_before: absent, user_objects: [volume blog], disk: /dev/sdb, disk_contents: ["gpt:swarmbook-docker", "btrfs:docker"]}
changes:
  - {host: sw1, action: remove-volumes, things: [galera-data], word: DESTROY}
  - {host: sw1, action: set-back-engine, things: [held], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw1, action: undo-layout, things: [/dev/sdb, 'gpt:swarmbook-docker', 'btrfs:docker', volume blog], word: DESTROY}
