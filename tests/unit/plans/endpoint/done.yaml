case: a second run
observed:
  configs: wanted
  specs: wanted
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}, sw3: {writer: healthy, reader: healthy}}
changes: []
