case: a package record with an invalid package entry
probe: swarmbook.components.host.packages:added_packages_probe
arguments: ['']
answer: |
  family
   debian
  added
   purge docker.io; reboot
refused: true
