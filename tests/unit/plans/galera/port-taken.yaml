case: another process listens on the member's port
params: {mariadb_port: 3306}
observed:
  members: {sw1: {}, sw2: {port_taken: "LISTEN 0 80 mysqld"}}
error: WorldError
says: ["port 3306 is in use on sw2", "LISTEN 0 80 mysqld", "mariadb_port"]
