case: one removable package is required by a package installed later
probe: swarmbook.components.host.packages:removable_packages_probe
arguments: [rhel, [moby, nftables]]
answer: |
  stays
   nftables web-1-1.x86_64
  goes
   moby
gives: [[moby], {nftables: web-1-1.x86_64}]
