case: another process listens on a port to be published
params: {endpoint_writer_port: 3307}
observed:
  port_conflicts: {sw2: 'LISTEN 0.0.0.0:3307 users:(("nc"))'}
  health: {sw1: {}, sw2: {}, sw3: {}}
error: WorldError
code: member-port-taken
says: ["sw2", "endpoint_writer_port", "nc"]
