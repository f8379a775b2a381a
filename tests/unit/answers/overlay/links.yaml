case: routes and the MTU of the link; recorded, shortened
probe: swarmbook.phases.overlay.step:node_network_probe
arguments: [172.18.0.10]
answer: |
  routes
   [{"dst":"default","gateway":"172.18.0.1","dev":"eth0","flags":[]},{"dst":"172.17.0.0/16","dev":"docker0","protocol":"kernel"},{"dst":"172.18.0.0/16","dev":"eth0","protocol":"kernel"}]
  addresses
   [{"ifname":"lo","mtu":65536,"addr_info":[{"family":"inet","local":"127.0.0.1","prefixlen":8}]},{"ifname":"eth0","mtu":1500,"addr_info":[{"family":"inet","local":"172.18.0.10","prefixlen":16}]}]
  esp
gives:
- {attached: [172.17.0.0/16, 172.18.0.0/16], remote: [172.18.0.1]}
- 1500
- false
