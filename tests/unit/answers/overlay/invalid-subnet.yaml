case: an invalid subnet
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |
  network
   [{"Driver": "overlay", "IPAM": {"Config": [{"Subnet": "all"}]}, "Options": null}]
refused: true
