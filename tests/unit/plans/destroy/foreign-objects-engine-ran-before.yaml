case: an engine that ran before swarmbook keeps running, even without running foreign containers
observed:
  sw1: {files: [/etc/swarmbook], engine_before: running, user_objects: [volume blog], running: false}
changes:
  - {host: sw1, action: set-back-engine, things: [running], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
