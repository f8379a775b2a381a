case: deployed, with one exporter still starting
observed: {secrets: wanted, configs: wanted, specs: wanted, nodes: {sw1: {identity: wanted, running: [image-keeper, node-exporter, prometheus], healthy: true}, sw2: {identity: wanted, running: [mysqld-exporter]}, sw3: {identity: wanted, running: [image-keeper, node-exporter]}}}
changes:
- {host: cluster, action: await-watch}
