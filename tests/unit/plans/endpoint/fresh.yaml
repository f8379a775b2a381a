case: there is no endpoint yet
observed:
  labelled_nodes: []
  missing_images: {sw1: ["swarmbook/haproxy:1-2"], sw2: ["swarmbook/haproxy:1-2"], sw3: ["swarmbook/haproxy:1-2"]}
  health: {sw1: {}, sw2: {}, sw3: {}}
changes:
- {host: sw1, action: images, things: ["swarmbook/haproxy:1"]}
- {host: sw2, action: images, things: ["swarmbook/haproxy:1"]}
- {host: sw3, action: images, things: ["swarmbook/haproxy:1"]}
- {host: sw1, action: label, things: [galera-endpoint=ready]}
- {host: sw2, action: label, things: [galera-endpoint=ready]}
- {host: sw3, action: label, things: [galera-endpoint=ready]}
- {host: cluster, action: config, things: [galera-writer-CONFIG]}
- {host: cluster, action: config, things: [galera-reader-CONFIG]}
- {host: cluster, action: deploy, things: [galera-endpoint_writer]}
- {host: cluster, action: deploy, things: [galera-endpoint_reader]}
