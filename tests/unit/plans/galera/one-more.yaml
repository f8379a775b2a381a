case: adding a node adds just that member
observed:
  members: {sw1: {serves: true}, sw2: {serves: true}, sw3: {serves: true}, sw4: {image: false, folder: false}}
changes:
  - {host: sw4, action: images, things: [MariaDB's image]}
  - {host: sw4, action: make-folder, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw4, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2, galera-sw3, galera-sw4]}
  - {host: sw4, action: join-cluster}
