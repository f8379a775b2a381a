case: a system that is too old
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
  sw2: {release: {ID: ubuntu, VERSION_ID: "20.04", ID_LIKE: debian}}
error: WorldError
says: ["sw2", "ubuntu 20.04", "Debian 12"]
