case: an engine has run on the first disk
observed:
  sw1: {occupied: true}
error: ForeignData
says: ["/var/lib/docker on sw1 already contains files", "would hide them"]
