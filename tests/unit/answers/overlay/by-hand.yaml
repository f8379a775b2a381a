case: a network created manually, without the option
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |
  network
   [{"Name": "backend", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": "10.200.0.0/24"}]}, "Options": null}]
gives: {name: backend, subnet: 10.200.0.0/24, mtu: 1450, driver: overlay}
