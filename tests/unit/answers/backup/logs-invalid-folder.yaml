case: a folder name that tar would parse as an option
probe: swarmbook.components.backup.logs:position_probe
arguments: [c0ffee]
answer: |2
  said
   on	1
   log	/var/$(reboot)/binlog
   seen	41234-41234-812
   written	41234-41234-812
   wsrep_cluster_state_uuid	a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef
refused: true
