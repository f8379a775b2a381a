case: the owner formed a swarm on an engine that swarmbook had configured
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [inactive, ""], sw3: [inactive, ""]}
  foreign: [sw1]
  members:
    a: {hostname: sw1, role: manager, manager: leader}
error: ForeignData
says: [sw1, "docker swarm leave --force", "--label-add name=sw1"]
