case: a member was added, so the settings have changed
observed:
  configs: [galera-writer-0123456789, galera-reader-0123456789]
  specs: {writer: before, reader: before}
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}, sw3: {writer: healthy, reader: healthy}}
changes:
- {host: cluster, action: config, things: [galera-writer-CONFIG]}
- {host: cluster, action: config, things: [galera-reader-CONFIG]}
- {host: cluster, action: deploy, things: [galera-endpoint_writer]}
- {host: cluster, action: deploy, things: [galera-endpoint_reader]}
