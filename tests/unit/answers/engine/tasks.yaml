case: the running tasks; recorded
probe: swarmbook.components.engine.probe:TASKS
answer: |
  tasks
   ["galera_sw1","Up 7 minutes (healthy)"]
   ["consul_server","Up 15 minutes (healthy)"]
gives: {galera_sw1: Up 7 minutes (healthy), consul_server: Up 15 minutes (healthy)}
