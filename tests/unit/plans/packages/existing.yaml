case: an unmanaged disk needs no packages
params: {storage_layout: existing}
observed:
  sw1: {release: {ID: debian, VERSION_ID: "13"}}
changes:
  - {host: sw1, action: install, things: [ca-certificates]}
