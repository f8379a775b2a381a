case: no network exists; recorded
probe: swarmbook.phases.overlay.step:network_named
arguments: [backend]
answer: |
  network
   []
gives: null
