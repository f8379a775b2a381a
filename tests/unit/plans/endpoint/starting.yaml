case: deployed, with one container still starting
observed:
  configs: wanted
  specs: wanted
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: starting, reader: healthy}, sw3: {writer: healthy}}
changes:
- {host: sw2, action: await-endpoint, things: [galera-endpoint_writer]}
- {host: sw3, action: await-endpoint, things: [galera-endpoint_reader]}
