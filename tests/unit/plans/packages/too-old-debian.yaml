case: a system that is too old
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
  sw2: {release: {ID: debian, VERSION_ID: "10", PRETTY_NAME: Debian GNU/Linux 10 (buster)}}
error: WorldError
says: ["sw2", "Debian GNU/Linux 10", "Debian 12"]
