case: a system that is too old
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
  sw2: {release: {ID: debian, VERSION_ID: "10", PRETTY_NAME: Debian GNU/Linux 10 (buster)}}
error: WorldError
says: [the operating system of sw2 is too old, nothing was changed, "Debian GNU/Linux 10", Debian 12 or later]
