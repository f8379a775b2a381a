case: a second run
observed: {secrets: wanted, configs: wanted, specs: wanted, nodes: {sw1: {line: wanted, running: [node-exporter, prometheus], healthy: true}, sw2: {line: wanted, running: [node-exporter, mysqld-exporter]}, sw3: {line: wanted, running: [node-exporter]}}}
changes: []
