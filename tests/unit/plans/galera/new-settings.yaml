case: the settings were changed; members restart one at a time
observed:
  members: {sw1: {serves: true, spec: old}, sw2: {serves: true, spec: old}}
changes:
  - {host: sw1, action: update-member}
  - {host: sw2, action: update-member}
