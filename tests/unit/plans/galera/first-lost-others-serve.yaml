case: the first member's machine was recreated; it joins and is never bootstrapped
observed:
  members: {sw1: {folder: false}, sw2: {serves: true}, sw3: {serves: true}}
changes:
  - {host: sw1, action: make-folder, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw1, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2, galera-sw3]}
  - {host: sw1, action: join-cluster}
