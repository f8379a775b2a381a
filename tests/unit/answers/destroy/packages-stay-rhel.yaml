case: of the packages that could go, one is needed by what came later
probe: swarmbook.components.host.packages:what_stays
arguments: [rhel, [moby, nftables]]
answer: |
  stays
   nftables web-1-1.x86_64
  goes
   moby
gives: [[moby], {nftables: web-1-1.x86_64}]
