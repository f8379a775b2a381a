case: the swarm has not stopped the old container yet, so the next member waits for its replacement
observed:
  updating: [sw1]
  members:
    sw1: {serves: true}
    sw2: {serves: true, spec: old}
    sw3: {serves: true, spec: old}
changes:
  - {host: sw1, action: await-member}
  - {host: sw2, action: update-member}
  - {host: sw3, action: update-member}
