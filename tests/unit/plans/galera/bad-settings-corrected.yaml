case: a member exited with settings that have since changed; it gets the new settings and is not awaited
observed:
  members:
    sw1: {serves: true, used: true}
    sw2: {data: true, spec: old, ended: [a1b2c3]}
changes:
  - {host: sw2, action: update-member}
