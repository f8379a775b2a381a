case: a system that is too old
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
  sw2: {release: {ID: centos, VERSION_ID: "7", ID_LIKE: rhel fedora}}
error: WorldError
says: ["sw2", "centos 7", "Debian 12"]
