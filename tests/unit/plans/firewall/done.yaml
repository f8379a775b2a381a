case: a second run
params: {firewall: always, nodes: [sw1, sw2]}
observed: {sw1: {stands: true}, sw2: {stands: true}}
changes: []
