case: a second run
observed:
  members: {sw1: {serves: true, marker_consumed: true}, sw2: {serves: true}, sw3: {serves: true}}
changes: []
