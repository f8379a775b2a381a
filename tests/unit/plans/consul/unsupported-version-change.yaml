case: the servers run 1.22.5, and the image contains 1.8.7
observed:
  nodes: {sw1: {config: wanted, files: wanted, label: server, image: true, running: consul_server}}
  specs: wanted
  secrets: wanted
  tokens: wanted
  leader: "10.9.0.1:8300"
  deployed: [1, 22, 5]
  version: [1, 8, 7]
error: WorldError
says: ["1.22.5", "1.8.7", "swarmbook rebuild"]
