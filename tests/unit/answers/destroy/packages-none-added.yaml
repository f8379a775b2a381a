case: a node on which swarmbook has added no package
probe: swarmbook.components.host.packages:added_packages_probe
arguments: ['']
answer: ''
gives: {family: '', packages: {}, files: []}
