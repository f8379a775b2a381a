case: a lab gets no firewall by default
params: {nodes: [sw1, sw2]}
observed: {sw1: {}, sw2: {tool: false, error: "no nf_tables"}}
changes: []
