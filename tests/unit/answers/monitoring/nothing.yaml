case: monitoring is not deployed
probe: swarmbook.phases.monitoring.step:on_node
arguments:
- params: {}
answer: |
  line
  running
gives: {identity: "", running: [], healthy: false}
