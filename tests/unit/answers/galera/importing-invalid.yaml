case: a bootstrap member that reports a non-numeric script index
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
   data
   bootstrap.used
  position
   uuid 88c364e2-e9fd-11f1-b7bc-325049d6a10c
   seqno -1
  ended
  port
  running
   starting
  log
  wsrep
   {"state_comment": "Synced", "state": 4, "cluster_size": 1, "cluster_status": "Primary", "cluster_state_uuid": "88c364e2-e9fd-11f1-b7bc-325049d6a10c", "ready": true, "connected": true, "last_committed": 18, "local_index": 0, "node_name": "galera-sw2", "provider_version": "4.23(rXXXX)", "version": "11.8.9-MariaDB"}
  script
   01 data.sql.gz
   1; reboot
   5242880
   31
   INSERT INTO
refused: true
