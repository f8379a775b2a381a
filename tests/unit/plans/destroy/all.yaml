case: a complete installation
observed:
  sw1: {services: [consul_server, galera_sw1], swarm: true, containers: [c1], volumes: [galera-data], images: ["swarmbook/galera:1"], data: /srv/galera, files: [/etc/swarmbook], engine_before: absent}
  sw2: {swarm: true}
changes:
  - {host: cluster, action: remove-services, things: [consul_server, galera_sw1], word: DESTROY}
  - {host: sw1, action: leave-swarm, word: DESTROY}
  - {host: sw1, action: remove-containers, things: [c1], word: DESTROY}
  - {host: sw1, action: remove-volumes, things: [galera-data], word: DESTROY}
  - {host: sw1, action: remove-data, things: [/srv/galera], word: DESTROY}
  - {host: sw1, action: remove-images, things: ['swarmbook/galera:1'], word: DESTROY}
  - {host: sw1, action: set-back-engine, things: [absent, /var/lib/docker, /var/lib/containerd, /opt/containerd], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw2, action: leave-swarm, word: DESTROY}
