case: one removable package is required by a package installed later
probe: swarmbook.components.host.packages:removable_packages_probe
arguments: [debian, [docker.io, runc, iptables]]
answer: |
  stays
   iptables web
  goes
   docker.io
   runc
gives: [[docker.io, runc], {iptables: web}]
