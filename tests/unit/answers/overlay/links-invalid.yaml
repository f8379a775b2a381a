case: a route that is a command
probe: swarmbook.phases.overlay.step:node_network_probe
arguments: [172.18.0.10]
answer: |
  routes
   [{"dst":"default","gateway":"172.18.0.1","dev":"eth0","flags":[]},{"dst":"$(id)","dev":"docker0"},{"dst":"172.18.0.0/16","dev":"eth0"}]
  addresses
   [{"ifname":"lo","mtu":65536,"addr_info":[{"family":"inet","local":"127.0.0.1","prefixlen":8}]},{"ifname":"eth0","mtu":1500,"addr_info":[{"family":"inet","local":"172.18.0.10","prefixlen":16}]}]
refused: true
