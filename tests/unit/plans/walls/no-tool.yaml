case: 02 was not run since walls are wanted
params: {firewall: always, nodes: [sw1]}
observed: {sw1: {tool: false}}
error: OutOfOrder
says: ["run phase 02 first: nft is not installed on sw1"]
