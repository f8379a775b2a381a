case: someone listens on a port of what watches, on the node itself
probe: swarmbook.phases.monitoring.verify:listeners
answer: |
  there
   0.0.0.0:9100
gives: ["0.0.0.0:9100"]
