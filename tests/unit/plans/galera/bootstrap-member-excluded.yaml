case: the bootstrap member is excluded and the others serve; the objects that its service uses are kept
params: {nodes: [sw2, sw3], swarm_managers: 2, without: [sw1]}
observed:
  left_out: [sw1]
  more_secrets: [galera-password-0123456789]
  members:
    sw2: {serves: true, bootstrapped: false}
    sw3: {serves: true, bootstrapped: false}
changes: []
