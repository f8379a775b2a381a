case: a system that is too old
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
  sw2: {release: {ID: ubuntu, VERSION_ID: "20.04", ID_LIKE: debian}}
error: WorldError
says: [the operating system of sw2 is too old, nothing was changed, "ubuntu 20.04", Debian 12 or later]
