case: all members are down and have data; the plan does not choose between them
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, position: "u1:41", spec: wanted}
    sw2: {data: true, position: "u1:57", spec: wanted}
    sw3: {data: true, position: "u1:-1", spec: wanted}
error: WorldError
code: nobody-serves
says: ["sw1: u1:41, stopped", "sw2: u1:57, stopped", "sw3: u1:-1, stopped", "swarmbook recover PARAMS"]
