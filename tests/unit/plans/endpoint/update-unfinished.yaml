case: a run was interrupted during an update, and the old containers are healthy
observed:
  configs: wanted
  specs: wanted
  outdated: [reader]
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}}
changes:
- {host: cluster, action: await-update, things: [galera-endpoint_reader]}
