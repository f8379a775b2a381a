case: no answer at all
probe: swarmbook.phases.destroy.probe:remains_on
arguments: [lab, /srv/galera, [consul, galera]]
answer: ''
refused: true
