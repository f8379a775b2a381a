case: a binary log without its starting GTID position
probe: swarmbook.components.backup.logs:binlogs_probe
arguments: [c0ffee, 41234, 0]
answer: |2
  sizes
   binlog.000001	330
   binlog.000002	330
  before
   binlog.000001	0
refused: true
