case: another process listens on the member's port
params: {mariadb_port: 3306}
observed:
  members: {sw1: {}, sw2: {port_taken: "LISTEN 0 80 mysqld"}}
error: WorldError
code: member-port-taken
says: ["3306", "sw2", "LISTEN 0 80 mysqld", "mariadb_port"]
