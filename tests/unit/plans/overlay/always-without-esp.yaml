case: encrypted by the parameters, and a kernel cannot
params: {overlay_encrypted: always}
observed:
  routes: {sw1: [], sw2: []}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: false}
error: WorldError
says: ["the kernel of sw2 does not support ESP", "overlay_encrypted: auto"]
