case: an encrypted network; the engine subtracts 50 and 26 bytes, and rounds down to a multiple of 4
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |
  network
   [{"Name": "backend", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": "10.200.0.0/24"}]}, "Options": {"com.docker.network.driver.mtu": "1503", "com.docker.network.driver.overlay.vxlanid_list": "4097", "encrypted": ""}}]
gives: {name: backend, subnet: 10.200.0.0/24, mtu: 1424, driver: overlay, encrypted: true}
