case: a disabled firewall is removed, as are the files that a killed run left
params: {firewall: never, provider: generic, nodes: [sw1, sw2, sw3]}
observed: {sw1: {stands: true}, sw2: {files: [/etc/swarmbook-wall]}, sw3: {}}
changes:
  - {host: sw1, action: remove-wall, things: [swarmbook, /etc/swarmbook-wall, /etc/systemd/system/swarmbook-wall.service]}
  - {host: sw2, action: remove-wall, things: [swarmbook, /etc/swarmbook-wall, /etc/systemd/system/swarmbook-wall.service]}
