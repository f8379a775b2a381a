case: a node has joined, and HAProxy starts on it only once it has the image
observed:
  configs: wanted
  specs: wanted
  missing_images: {sw3: ["swarmbook/haproxy:1-2"]}
  labelled_nodes: [sw1, sw2]
  health: {sw1: {writer: healthy, reader: healthy}, sw2: {writer: healthy, reader: healthy}, sw3: {}}
changes:
- {host: sw3, action: images, things: ["swarmbook/haproxy:1"]}
- {host: sw3, action: label, things: [galera-endpoint=ready]}
