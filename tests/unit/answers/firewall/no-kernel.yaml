case: a kernel without nf_tables
probe: swarmbook.components.firewall.nftables:FIREWALL
answer: |
  tool
   yes
  trouble
   netlink: Error: cache initialization failed: Operation not supported
  listed
  confirmed
  rules
  databases
  boots
  files
  admits
gives: {loaded: false, tool: true, error: "netlink: Error: cache initialization failed: Operation not supported"}
