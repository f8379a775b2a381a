case: a confirmed firewall; recorded, addresses changed
probe: swarmbook.components.firewall.nftables:FIREWALL
answer: |
  tool
   yes
  trouble
  listed
   0aa5b0ad66a36b7ae5d0b1bd5f3e7e0d43a55db9d8e7a3f4b4c9d10a4a0f5c11
  confirmed
   0aa5b0ad66a36b7ae5d0b1bd5f3e7e0d43a55db9d8e7a3f4b4c9d10a4a0f5c11
  rules
   562cc5c4182e52a8cc911dec1640a1910397a1c8bdd7e92b4e172e7fde4c21c2
  databases
   3306: 10.0.0.0/8 192.168.0.0/16
   3307:
  boots
   yes
  files
   /etc/swarmbook-wall
   /etc/systemd/system/swarmbook-wall.service
  admits
   10.0.0.1
   10.0.0.2
gives:
  rules: 562cc5c4182e52a8cc911dec1640a1910397a1c8bdd7e92b4e172e7fde4c21c2
  loaded: true
  intact: true
  enabled_at_boot: true
  files: [/etc/swarmbook-wall, /etc/systemd/system/swarmbook-wall.service]
  allowed_addresses: [10.0.0.1, 10.0.0.2]
  error: ''
  tool: true
  databases: {3306: [10.0.0.0/8, 192.168.0.0/16], 3307: []}
