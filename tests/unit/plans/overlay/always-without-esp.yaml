case: the parameters require encryption, but a kernel lacks ESP
params: {overlay_encrypted: always}
observed:
  routes: {sw1: [], sw2: []}
  mtu: {sw1: 1500, sw2: 1500}
  esp: {sw1: true, sw2: false}
error: WorldError
says: ["sw2", "esp4", "overlay_encrypted: auto"]
