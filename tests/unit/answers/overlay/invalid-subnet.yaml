case: an invalid subnet
probe: swarmbook.phases.overlay.step:network_named
arguments: [backend]
answer: |
  network
   [{"Driver": "overlay", "IPAM": {"Config": [{"Subnet": "all"}]}, "Options": null}]
refused: true
