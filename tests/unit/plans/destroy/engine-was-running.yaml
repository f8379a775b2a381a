case: an engine that ran before swarmbook, or has no record, keeps running; a stopped engine keeps its data
observed:
  sw1: {files: [/etc/swarmbook], engine_before: running}
  sw2: {files: [/etc/swarmbook]}
  sw3: {files: [/etc/swarmbook], engine_before: stopped}
  sw4: {files: [/etc/swarmbook], engine_before: held}
changes:
  - {host: sw1, action: set-back-engine, things: [running], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw2, action: set-back-engine, things: [running], word: DESTROY}
  - {host: sw2, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw3, action: set-back-engine, things: [stopped, /var/lib/docker, /var/lib/containerd, /opt/containerd], word: DESTROY}
  - {host: sw3, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw4, action: set-back-engine, things: [held], word: DESTROY}
  - {host: sw4, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
