case: the agent of the writer; recorded
probe: swarmbook.components.galera.agents:agent_status_probe
arguments:
- params: {}
- sw1
answer: |
  container
   0123456789ab
  says
   {"member": "galera-sw1", "writer": true, "reader": true, "leaving": false, "read_only": false, "state": "Synced", "term": 3, "writer_is": "galera-sw1", "fresh": true, "why": ""}
gives: {container: 0123456789ab, writer: true, reader: true, read_only: false, state: Synced, term: 3, writer_is: galera-sw1}
