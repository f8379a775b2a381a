case: a disk with ambiguous signatures is not empty
observed:
  sw1: {content: several signatures}
error: ForeignData
says: ["several signatures"]
