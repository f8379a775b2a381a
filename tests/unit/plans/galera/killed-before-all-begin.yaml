case: killed after all members had copied the first member's data, before any had started
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, spec: wanted, running: true, position: "u1:6"}
    sw2: {data: true, spec: wanted, running: true, position: "u1:6"}
    sw3: {data: true, spec: wanted, running: true, position: "u1:6"}
changes:
  - {host: cluster, action: reunite, things: ['60']}
  - {host: sw1, action: await-member}
  - {host: sw2, action: await-member}
  - {host: sw3, action: await-member}
