case: output that is not valid JSON
probe: swarmbook.phases.monitoring.access:account_probe
arguments: [galera_sw1]
answer: |
  container
   0123456789ab
  login
   '; DROP USER root
   whole
refused: true
