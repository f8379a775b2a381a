case: a kernel without nf_tables
params: {firewall: always, nodes: [sw1]}
observed: {sw1: {error: "netlink: Error: cache initialization failed: Operation not supported"}}
error: WorldError
says: ["sw1", "Operation not supported", "modprobe nf_tables", "firewall: never"]
