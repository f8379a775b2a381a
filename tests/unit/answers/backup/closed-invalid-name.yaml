case: a log name that points outside the folder
probe: swarmbook.components.backup.logs:binlogs_probe
arguments: [c0ffee, 41234, 0]
answer: |2
  sizes
   ../passwd	330
  before
   ../passwd	0
refused: true
