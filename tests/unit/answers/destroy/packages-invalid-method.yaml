case: a package record with an invalid removal method
probe: swarmbook.components.host.packages:added_packages_probe
arguments: ['']
answer: |
  family
   debian
  added
   keep docker.io
refused: true
