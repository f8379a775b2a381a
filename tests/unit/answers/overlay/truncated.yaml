case: an answer that was cut off
probe: swarmbook.phases.overlay.step:swarm_network_probe
arguments: [backend]
answer: |-
  network
   [{"Name": "back
refused: true
