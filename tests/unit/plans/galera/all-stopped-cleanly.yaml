case: all members were stopped cleanly and are running again; they resume by themselves
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, running: true, position: "u1:41", spec: wanted}
    sw2: {data: true, running: true, position: "u1:41", spec: wanted}
    sw3: {data: true, running: true, position: "u1:41", spec: wanted}
changes:
  - {host: cluster, action: reunite, things: ['60']}
  - {host: sw1, action: await-member}
  - {host: sw2, action: await-member}
  - {host: sw3, action: await-member}
