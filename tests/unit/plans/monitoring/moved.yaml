case: a replaced machine has a new address, and an obsolete secret remains
observed: {secrets: [galera-watch-reads-aaaaaaaaaa, galera-watch-registers-aaaaaaaaaa, galera-watch-my-cnf-aaaaaaaaaa, galera-watch-alertmanager-aaaaaaaaaa, galera-watch-reads-0123456789], configs: wanted, specs: wanted, nodes: {sw1: {identity: wanted, running: [image-keeper, node-exporter, prometheus], healthy: true}, sw2: {identity: wanted, running: [image-keeper, node-exporter, mysqld-exporter]}, sw3: {identity: "sw3 192.0.2.9:8501 manager\n", running: [image-keeper, node-exporter]}}}
changes:
- {host: sw3, action: put-files, things: [/etc/swarmbook/watch/node]}
- {host: cluster, action: remove-secrets, things: [galera-watch-reads-0123456789]}
