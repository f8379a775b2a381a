case: a host without nft that has never had a firewall
probe: swarmbook.components.firewall.nftables:FIREWALL
answer: |
  tool
  trouble
  listed
  confirmed
  rules
  databases
  boots
  files
  admits
gives: {rules: '', loaded: false, intact: false, enabled_at_boot: false, files: [], allowed_addresses: [], error: '', tool: false, databases: {}}
