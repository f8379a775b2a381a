case: a machine that has not been created yet
observed:
  sw1: {device: the second disk, kernel: null}
changes:
  - {host: sw1, action: lay-out, things: [the second disk]}
  - {host: sw1, action: mount, things: [the second disk, /var/lib/docker]}
