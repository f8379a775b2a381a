case: every member accepts writes; the first Synced member becomes the writer
observed:
  sw1: {reader: false, state: Donor/Desynced}
  sw2: {reader: true}
  sw3: {reader: true}
changes:
- {host: cluster, action: elect, things: [galera-sw2]}
