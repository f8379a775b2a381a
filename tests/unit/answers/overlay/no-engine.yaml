case: docker printed nothing
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |
  network
gives: null
