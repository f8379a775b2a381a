case: another process on the node listens on a monitoring port
probe: swarmbook.phases.monitoring.verify:listeners_probe
answer: |
  there
   0.0.0.0:9100
gives: ["0.0.0.0:9100"]
