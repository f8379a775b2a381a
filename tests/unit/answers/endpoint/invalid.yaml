case: a writer whose name is a command
probe: swarmbook.components.galera.agents:agent_status_probe
arguments:
- params: {}
- sw1
answer: |
  container
   0123456789ab
  says
   {"writer": true, "reader": true, "read_only": false, "state": "Synced", "term": 3, "writer_is": "x; rm -rf /"}
refused: true
