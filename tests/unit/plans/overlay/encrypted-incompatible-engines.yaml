case: Docker 29.1 cannot exchange encrypted traffic with Docker 28
observed:
  routes: {}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: true}
  engines: {sw1: 29.1.3, sw2: 28.5.2+dfsg1}
error: WorldError
says: ["sw1: 29.1.3", "sw2: 28.5.2"]
