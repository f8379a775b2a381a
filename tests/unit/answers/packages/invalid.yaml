case: a package whose name is an option
probe: swarmbook.phases.post_provision.software:system_probe
arguments:
- params: {}
answer: |
  os
   ID=debian
   VERSION_ID="13"
  installed
   -oDPkg::Pre-Invoke::=touch
refused: true
