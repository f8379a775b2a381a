case: a member exited with settings that have since changed; it gets the new settings and is not awaited
observed:
  members:
    sw1: {serves: true, marker_consumed: true}
    sw2: {data: true, spec: old, exited_containers: [a1b2c3]}
changes:
  - {host: sw2, action: update-member}
