case: a member of an earlier version, without an agent
probe: swarmbook.components.galera.agents:agent_status_probe
arguments:
- params: {}
- sw1
answer: |
  container
   0123456789ab
  says
gives: null
