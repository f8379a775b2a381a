case: the election is enabled, and the writer is not the first member
observed:
  sw1: {reader: true, term: 7, writer_is: galera-sw3}
  sw2: {reader: true, term: 7, writer_is: galera-sw3}
  sw3: {reader: true, writer: true, read_only: false, term: 7, writer_is: galera-sw3}
changes: []
