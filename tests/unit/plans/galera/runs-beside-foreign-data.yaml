case: one member runs, and another node has data but no service; the plan does not wait for it
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, spec: wanted, running: true, position: "u1:-1"}
    sw2: {data: true, position: "u2:57"}
error: WorldError
code: nobody-serves
says: ["sw1: u1:-1, running", "sw2: u2:57, stopped"]
