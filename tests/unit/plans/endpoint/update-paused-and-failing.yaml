case: the new container keeps failing, so the paused update does not go on to other nodes
observed:
  configs: wanted
  specs: wanted
  paused: [reader]
  health: {sw1: {writer: healthy, reader: starting}, sw2: {writer: healthy, reader: healthy}}
changes:
- {host: sw1, action: await-endpoint, things: [galera-endpoint_reader]}
