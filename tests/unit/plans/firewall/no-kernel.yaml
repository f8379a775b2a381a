case: a kernel without nf_tables
params: {firewall: always, nodes: [sw1]}
observed: {sw1: {error: "netlink: Error: cache initialization failed: Operation not supported"}}
error: WorldError
says: ["the kernel of sw1 does not accept nftables rules", "Operation not supported", "firewall: never"]
