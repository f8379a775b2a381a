case: a node has joined, and HAProxy starts on it only once it has the image
observed:
  configs: wanted
  specs: wanted
  lacking: [sw3]
  prepared: [sw1, sw2]
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}, sw3: {}}
changes:
- {host: sw3, action: images, things: ["HAProxy's image"]}
- {host: sw3, action: label, things: [galera-endpoint=ready]}
