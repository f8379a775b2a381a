case: phase 02 has not run since the firewall was enabled
params: {firewall: always, nodes: [sw1]}
observed: {sw1: {tool: false}}
error: OutOfOrder
says: ["sw1", "nftables", "swarmbook run PARAMS --from 02"]
