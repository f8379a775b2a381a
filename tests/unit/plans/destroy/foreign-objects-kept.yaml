case: an engine that swarmbook installed is kept, because it contains foreign objects
observed:
  sw1: {engine_running: true, volumes: [galera-data], files: [/etc/swarmbook], engine_before: absent, user_objects: [volume blog]}
changes:
  - {host: sw1, action: remove-volumes, things: [galera-data], word: DESTROY}
  - {host: sw1, action: set-back-engine, things: [held], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
