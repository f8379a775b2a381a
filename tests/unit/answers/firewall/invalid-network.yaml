case: a network that is a command
probe: swarmbook.components.firewall.nftables:FIREWALL
answer: |
  tool
   yes
  trouble
  listed
  confirmed
  rules
  databases
   3306: $(id)
  boots
  files
  admits
refused: true
