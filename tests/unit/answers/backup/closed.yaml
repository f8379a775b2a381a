case: three logs, of which the last is being written
probe: swarmbook.components.backup.logs:binlogs_probe
arguments: [c0ffee, 41234, 0]
answer: |2
  sizes
   binlog.000001	330
   binlog.000002	900
   binlog.000003	380
  before
   binlog.000001	0
   binlog.000002	5
   binlog.000003	12
gives:
  - {name: binlog.000001, before: 0, size: 330}
  - {name: binlog.000002, before: 5, size: 900}
  - {name: binlog.000003, before: 12, size: 380}
