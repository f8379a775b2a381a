case: a member that has set its data aside
probe: swarmbook.components.galera.diverged:forked_in
arguments: [/srv/mariadb/galera]
answer: |
  forked
   forked-20261226T102000Z
gives: [forked-20261226T102000Z]
