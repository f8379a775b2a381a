case: Prometheus and an exporter run, and Prometheus is ready; recorded
probe: swarmbook.phases.monitoring.step:node_services_probe
arguments:
- params: {}
answer: |
  line
   sw1 10.0.0.1:8501 manager
  running
   galera-watch_node-exporter
   galera-watch_prometheus
  health
   healthy
gives: {identity: "sw1 10.0.0.1:8501 manager\n", running: [node-exporter, prometheus], healthy: true}
