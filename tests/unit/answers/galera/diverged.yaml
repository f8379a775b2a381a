case: a member that has set its data aside
probe: swarmbook.components.galera.diverged:diverged_datadirs_probe
arguments: [/srv/mariadb/galera]
answer: |
  forked
   forked-20261226T102000Z
gives: [forked-20261226T102000Z]
