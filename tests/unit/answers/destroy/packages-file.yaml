case: a package record with an invalid file entry
probe: swarmbook.components.host.packages:added_packages_probe
arguments: ['']
answer: |
  family
   debian
  added
   file /etc/../../root
refused: true
