case: an engine that swarmbook installed keeps running, because it runs a foreign container
observed:
  sw1: {up: true, files: [/etc/swarmbook], before: absent, theirs: [container blog], running: true}
changes:
  - {host: sw1, action: set-back-engine, things: [running], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
