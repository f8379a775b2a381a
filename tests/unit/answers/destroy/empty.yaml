case: no answer at all
probe: swarmbook.phases.destroy.probe:installation_probe
arguments: [lab, /srv/galera, [consul, galera]]
answer: ''
refused: true
