case: monitoring is not deployed
probe: swarmbook.phases.monitoring.step:node_services_probe
arguments:
- params: {}
answer: |
  line
  running
gives: {identity: "", running: [], healthy: false}
