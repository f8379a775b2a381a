case: monitoring is not deployed; one of three nodes is a worker, which does not run Prometheus
params: {nodes: [sw1, sw2, sw3], swarm_managers: 1}
observed:
  labelled_nodes: []
  nodes: {sw1: {}, sw2: {}, sw3: {}}
  missing_images: {sw1: ["swarmbook/exporters:1-2", "swarmbook/prometheus:3-4"], sw2: ["swarmbook/exporters:1-2"], sw3: ["swarmbook/exporters:1-2"]}
changes:
- {host: sw1, action: put-files, things: [/etc/swarmbook/watch/node]}
- {host: sw2, action: put-files, things: [/etc/swarmbook/watch/node]}
- {host: sw3, action: put-files, things: [/etc/swarmbook/watch/node]}
- {host: sw1, action: images, things: ["swarmbook/exporters:1", "swarmbook/prometheus:3"]}
- {host: sw2, action: images, things: ["swarmbook/exporters:1"]}
- {host: sw3, action: images, things: ["swarmbook/exporters:1"]}
- {host: sw1, action: label, things: [galera-watch=ready]}
- {host: sw2, action: label, things: [galera-watch=ready]}
- {host: sw3, action: label, things: [galera-watch=ready]}
- {host: cluster, action: secret, things: [galera-watch-reads]}
- {host: cluster, action: secret, things: [galera-watch-registers]}
- {host: cluster, action: secret, things: [galera-watch-my-cnf]}
- {host: cluster, action: secret, things: [galera-watch-alertmanager]}
- {host: cluster, action: config, things: [galera-watch-prometheus-0]}
- {host: cluster, action: config, things: [galera-watch-rules-0]}
- {host: cluster, action: config, things: [galera-watch-ca-0]}
- {host: cluster, action: deploy, things: [galera-watch_prometheus]}
- {host: cluster, action: deploy, things: [galera-watch_node-exporter]}
- {host: cluster, action: deploy, things: [galera-watch_mysqld-exporter]}
- {host: cluster, action: deploy, things: [galera-watch_image-keeper]}
