case: phase 02 has not run since the firewall was enabled
params: {firewall: always, nodes: [sw1]}
observed: {sw1: {tool: false}}
error: OutOfOrder
says: ["nft is not installed on sw1; run notebook 02 first"]
