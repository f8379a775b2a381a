case: nothing is deployed; one member bootstraps the cluster, and the others join
observed:
  there: false
  members:
    sw1: {image: false, folder: false}
    sw2: {image: false, folder: false}
    sw3: {image: false, folder: false}
changes:
  - {host: sw1, action: images, things: [MariaDB's image]}
  - {host: sw2, action: images, things: [MariaDB's image]}
  - {host: sw3, action: images, things: [MariaDB's image]}
  - {host: cluster, action: secret, things: [galera-consul-token]}
  - {host: cluster, action: config, things: [galera-settings-1]}
  - {host: cluster, action: token, things: [service-galera]}
  - {host: sw1, action: make-folder, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw2, action: make-folder, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw3, action: make-folder, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw1, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2, galera-sw3]}
  - {host: sw2, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2, galera-sw3]}
  - {host: sw3, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2, galera-sw3]}
  - {host: sw1, action: bootstrap}
  - {host: sw2, action: join-cluster}
  - {host: sw3, action: join-cluster}
