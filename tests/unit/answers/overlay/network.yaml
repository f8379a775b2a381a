case: the network as phase 06 created it; recorded, shortened
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |
  network
   [{"Name": "backend", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": "10.200.0.0/24", "Gateway": "10.200.0.1"}]}, "Options": {"com.docker.network.driver.mtu": "1500", "com.docker.network.driver.overlay.vxlanid_list": "4097"}}]
gives: {name: backend, subnet: 10.200.0.0/24, mtu: 1450, driver: overlay}
