case: an engine that swarmbook installed keeps running, because it runs a foreign container
observed:
  sw1: {engine_running: true, files: [/etc/swarmbook], engine_before: absent, user_objects: [container blog], running: true}
changes:
  - {host: sw1, action: set-back-engine, things: [running], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
