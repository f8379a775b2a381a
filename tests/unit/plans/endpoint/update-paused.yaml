case: a container failed once, so the swarm has paused the update
observed:
  configs: wanted
  specs: wanted
  paused: [reader]
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}}
changes:
- {host: cluster, action: deploy, things: [galera-endpoint_reader], because: its update was paused}
