case: killed after the first member served, before any other joined
observed:
  members: {sw1: {serves: true, marker_consumed: true}, sw2: , sw3: }
changes:
  - {host: sw2, action: join-cluster}
  - {host: sw3, action: join-cluster}
