case: the firewall is removed after everything that it protects
observed:
  sw1: {firewall: true, swarm: true, files: [/etc/swarmbook], engine_before: absent}
  sw2: {firewall: true}
changes:
  - {host: sw1, action: leave-swarm, word: DESTROY}
  - {host: sw1, action: set-back-engine, things: [absent, /var/lib/docker, /var/lib/containerd, /opt/containerd], word: DESTROY}
  - {host: sw1, action: remove-files, things: [/etc/swarmbook], word: DESTROY}
  - {host: sw1, action: remove-wall, things: [swarmbook, /etc/swarmbook-wall, /etc/systemd/system/swarmbook-wall.service], word: DESTROY}
  - {host: sw2, action: remove-wall, things: [swarmbook, /etc/swarmbook-wall, /etc/systemd/system/swarmbook-wall.service], word: DESTROY}
