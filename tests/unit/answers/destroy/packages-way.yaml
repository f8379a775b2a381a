case: a note that says what no note of ours says
probe: swarmbook.components.host.packages:added_on
arguments: ['']
answer: |
  family
   debian
  added
   keep docker.io
refused: true
